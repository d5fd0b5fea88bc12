using Coordinator.Contracts;

namespace Coordinator.Client.Releases;

/// <summary>Work that a <see cref="FollowerMachine"/> requires its caller to perform.</summary>
internal abstract record FollowerStep
{
    private FollowerStep()
    {
    }

    /// <summary>Recompute the application's settings and rewrite their local copy.</summary>
    public sealed record Renew : FollowerStep;

    /// <summary>Send a report to the cluster and wait briefly for the response.</summary>
    public sealed record Report : FollowerStep;

    /// <summary>Validate changes and pass the result to <see cref="FollowerMachine.Complete"/>.</summary>
    /// <param name="Release">The draft or rollout with the changes.</param>
    /// <param name="Live">The active rollout, or <see langword="null"/> for a draft.</param>
    /// <param name="NeedsHealth">Whether the result must list the health checks that already fail.</param>
    public sealed record Validate(StoredRelease Release, LiveRelease? Live, bool NeedsHealth) : FollowerStep;
}

/// <summary>The result of a <see cref="FollowerStep.Validate"/> step.</summary>
/// <param name="Problem">Why the application cannot use the changes, or <see langword="null"/>.</param>
/// <param name="Skipped">Why the application's options could not be validated, or <see langword="null"/>.</param>
/// <param name="Unhealthy">
/// The health checks that fail without the changes, or <see langword="null"/> if they were not run.
/// </param>
internal sealed record ValidationResult(string? Problem = null, string? Skipped = null, IReadOnlyCollection<string>? Unhealthy = null)
{
    /// <summary>The stored settings that the validation read.</summary>
    public IReadOnlyList<SettingsVersion> Sources { get; init; } = [];

    /// <summary>How the application uses each changed key, or <see langword="null"/> if that is unknown.</summary>
    public IReadOnlyDictionary<string, KeyUse>? Uses { get; init; }
}

/// <summary>How an application uses a key, ordered by strength of evidence. Reports carry the numbers.</summary>
internal enum KeyUse : byte
{
    NotRead = 0,
    NotValidated = 1,
    Validated = 2,
}

/// <summary>Something that a <see cref="FollowerMachine"/> has decided, for the caller to log or report.</summary>
internal abstract record FollowerEvent
{
    private FollowerEvent()
    {
    }

    /// <summary>A rollout is waiting for the instance's next report.</summary>
    public sealed record ReportDue : FollowerEvent;

    public sealed record Applied(string Id) : FollowerEvent;

    public sealed record Rejected(string Id, string Problem) : FollowerEvent;

    /// <summary>A rollout that the application used was published or dropped.</summary>
    public sealed record Ended(string Id) : FollowerEvent;
}
