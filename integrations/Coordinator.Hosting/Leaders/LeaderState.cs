using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>The state of one leader service in this process. This class is thread-safe.</summary>
internal sealed class LeaderState(string name, LeaderServiceOptions options)
{
    private volatile HoldingHandle? _leadership;
    private volatile HoldingHandle? _overdue;

    public string Name { get; } = name;

    public LeaderServiceOptions Options { get; } = options;

    /// <summary>
    /// The handle of the leadership while the service runs on this instance, or <see langword="null"/> otherwise.
    /// </summary>
    public HoldingHandle? Leadership
    {
        get => _leadership;
        set => _leadership = value;
    }

    /// <summary>Whether the service was canceled but has not stopped within its stop timeout.</summary>
    public bool IsOverdue => _overdue is { } overdue && overdue == _leadership;

    /// <summary>Records that the service did not end within its stop timeout.</summary>
    /// <returns><see langword="false"/> if the service has already ended.</returns>
    public bool TryBecomeOverdue(HoldingHandle leadership)
    {
        _overdue = leadership;
        return IsOverdue;
    }
}
