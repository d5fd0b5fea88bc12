using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Reports what the cluster bootstrap is waiting for. Each reason is logged once and is shown on the status page while
/// it applies.
/// </summary>
/// <param name="notice">Receives the reason for the status page, or <see langword="null"/> to clear it.</param>
internal sealed class BootstrapWaitReporter(Action<string?> notice, ILogger log)
{
    private string? _reported;

    /// <summary>Reports the current reason why the cluster bootstrap is waiting.</summary>
    /// <param name="why">The reason, or <see langword="null"/> if the bootstrap is not waiting.</param>
    public void Report(string? why)
    {
        if (why == _reported)
            return;
        _reported = why;
        notice(why);
        if (why is not null)
            OrleansLog.FoundingWaits(log, why);
    }
}
