using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The persisted state of a <see cref="FencedGrain"/>. The state consists of a value and the fencing token of the
/// activation that wrote the value.
/// </summary>
/// <remarks>The stored token never decreases, unless the grain's lock is renamed or moved to another cluster.</remarks>
/// <typeparam name="T">The type of the value.</typeparam>
[GenerateSerializer]
[Alias("Coordinator.FencedState`1")]
public sealed class FencedState<T>
{
    /// <summary>Gets or sets the fencing token of the activation that last wrote the state.</summary>
    [Id(0)]
    public long Token { get; set; }

    /// <summary>Gets or sets the stored value.</summary>
    [Id(1)]
    public T? Value { get; set; }
}
