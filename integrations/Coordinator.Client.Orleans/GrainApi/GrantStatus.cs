using Orleans;

namespace Coordinator.GrainApi;

/// <summary>The current state of a lock or lease.</summary>
/// <param name="Holders">The holders. Only a lock that other clients hold in shared mode has several.</param>
/// <param name="Waiters">The number of waiting requests.</param>
[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
[Alias("Coordinator.GrainApi.GrantStatus")]
public sealed record GrantStatus([property: Id(0)] IReadOnlyList<GrantHolder> Holders, [property: Id(1)] int Waiters);

/// <summary>A holder of a lock or lease.</summary>
/// <param name="FencingToken">The fencing token of the grant.</param>
/// <param name="Label">The description that the holder supplied.</param>
/// <param name="HeldFor">The time since the grant.</param>
[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
[Alias("Coordinator.GrainApi.GrantHolder")]
public sealed record GrantHolder([property: Id(0)] long FencingToken, [property: Id(1)] string Label, [property: Id(2)] TimeSpan HeldFor);
