using Orleans;

namespace Coordinator.Hosting.Orleans;

/// <summary>The part of a <see cref="SingletonGrainState"/> that silos exchange.</summary>
[GenerateSerializer, Immutable, Alias("Coordinator.SingletonGrainReport")]
internal sealed record SingletonGrainReport([property: Id(0)] TimeSpan? InactiveTime, [property: Id(1)] string? LockName);
