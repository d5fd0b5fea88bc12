namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>A server or instance, as a caller and a health probe see it.</summary>
internal interface ISignalSource
{
    string Name { get; }

    Task<bool> IsHealthyAsync(CancellationToken timeout);

    /// <summary>Returns whether the process commits a write.</summary>
    Task<bool> ServesAsync(CancellationToken timeout);
}
