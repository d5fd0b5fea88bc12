using Coordinator.Replica.State;

namespace Coordinator.Simulation.Invariants;

/// <summary>A job as the log's words have made it.</summary>
internal sealed class PlainJob(string name)
{
    public string Name { get; } = name;

    /// <summary>Each that was ever in force; the last is now.</summary>
    public List<(string Text, long Version)> Schedules { get; } = [];

    public bool IsPaused { get; set; }

    /// <summary>What each session has put that follows the job.</summary>
    public Dictionary<long, string> Followers { get; } = [];

    /// <summary>Log time when a follower of the present schedule has last expired; null: none has.</summary>
    public long? ExpiredUs { get; set; }

    /// <summary>Unix time up to which all counts as started, by the clock of the last leader that has said one.</summary>
    public long LastDueMs { get; set; }

    /// <summary>Unix time: what was due before is not made up for.</summary>
    public long SkippedToMs { get; set; }

    public StartedTimes Started { get; } = new();

    /// <summary>Each start that somebody has heard of.</summary>
    public HashSet<(long DueMs, int Attempt)> Runs { get; } = [];

    /// <summary>Null: none is going on.</summary>
    public PlainRun? Run { get; set; }

    /// <summary>May be started though it is no new due time; null: none.</summary>
    public PlainRun? Waiting { get; set; }
}

/// <param name="Token">0: it has not been started.</param>
/// <param name="NotBeforeUs">Log time.</param>
/// <param name="Losses">How often it was lost without an end of another kind in between.</param>
internal sealed record PlainRun(long DueMs, int Attempt, bool IsAskedFor, bool IsAgainIfLost = false, long Token = 0, long SessionId = 0, long NotBeforeUs = 0, int Losses = 0);
