namespace Coordinator.Client.Releases;

/// <summary>
/// Tracks an active rollout in one application instance. It records whether the instance accepted the rollout and has
/// stayed healthy.
/// </summary>
internal sealed class TakenRelease(LiveRelease live)
{
    private volatile string? _problem;
    private volatile bool _isWell;

    public LiveRelease Live => live;

    /// <summary>
    /// The reason why the application rejected or abandoned the rollout, or <see langword="null"/> if it uses the
    /// rollout.
    /// </summary>
    public string? Problem
    {
        get => _problem;
        set => _problem = value;
    }

    /// <summary>
    /// Whether the application instance stayed healthy throughout the trial period after the rollout was applied.
    /// </summary>
    public bool IsWell
    {
        get => _isWell;
        set => _isWell = value;
    }

    /// <summary>Whether the rollout was already active when the instance started.</summary>
    public bool IsFromStart { get; init; }
}
