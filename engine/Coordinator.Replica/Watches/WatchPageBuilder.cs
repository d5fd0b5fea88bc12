using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Access;
using Coordinator.Replica.State.Configuration;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Locks;
using Coordinator.Replica.State.Sessions;

namespace Coordinator.Replica.Watches;

/// <summary>
/// Builds the next response of a watch (a <see cref="WatchPage"/>) from the replicated state. The caller adds the log
/// position. A result of <see langword="null"/> means that there is nothing to report.
/// </summary>
internal static class WatchPageBuilder
{
    /// <summary>
    /// Builds the next batch of events for a watch, or returns <see langword="null"/> if there is nothing to report.
    /// </summary>
    /// <param name="nowUs">The current log time.</param>
    public static WatchPage? Next(CoordinationState state, WatchTicket ticket, int maxBytes, long nowUs)
    {
        Watch watch = ticket.Watch;
        return watch.WatchCase switch
        {
            Watch.WatchOneofCase.Config => Events(state, watch.Config, ticket.NextRevision, ticket.Changes, maxBytes),
            Watch.WatchOneofCase.Election => Leader(state, watch.Election),
            Watch.WatchOneofCase.Session => Notices(state, watch.Session, watch.SeenIndex),
            Watch.WatchOneofCase.Audit => Records(state, watch.Audit.FromNumber, maxBytes),
            Watch.WatchOneofCase.Jobs => JobQueries.Changes(state, watch.Jobs, Math.Max(nowUs, state.LogTimeUs), maxBytes),
            Watch.WatchOneofCase.Run => JobQueries.Changes(state, watch.Run),
            _ => throw new InvalidOperationException($"The unknown watch {watch.WatchCase} passed validation."),
        };
    }

    /// <summary>
    /// Builds a progress notification. It contains no events, and states that everything up to the current revision,
    /// log index or audit record has been reported. For a session, it lists the grants if any of them has changed.
    /// </summary>
    public static WatchPage Progress(CoordinationState state, WatchTicket ticket) => new()
    {
        NextRevision = ticket.Watch.Config is null ? 0 : state.Revision + 1,
        NextAuditNumber = ticket.Watch.Audit is null ? 0 : state.Audit.NextNumber,
        JobsIndex = ticket.Watch.Jobs is null ? 0 : state.PublicIndex,
        Session = FindChangedSession(state, ticket.Watch) is { } session ? Describe(session) : null,
    };

    private static Session? FindChangedSession(CoordinationState state, Watch watch) =>
        watch.Session is { } observe && state.Sessions.Find(observe.SessionId) is { } session && session.GrantChangeIndex > watch.SeenIndex ? session : null;

    private static WatchPage? Events(
        CoordinationState state, WatchConfig watch, long fromRevision, IReadOnlyList<ConfigChange>? noted, int maxBytes)
    {
        if (fromRevision == 0)
            return new WatchPage { NextRevision = state.Revision + 1 };

        ConfigEventPage read = noted is null
            ? state.ReadEvents(watch.Key, watch.IsPrefix, fromRevision, maxBytes, watch.WithPrevious)
            : ConfigEventPage.Of(state.Config, noted, fromRevision, maxBytes, watch.WithPrevious);
        if (read.Error != ErrorCode.Ok)
            return Reject(state.Config.History, read.Error, fromRevision);

        // If there are no events, respond only if the read stopped at its scan limit before reaching the current
        // revision. The empty batch then lets the watcher continue from that point.
        if (read.Revisions.Count == 0 && read.NextRevision > state.Revision)
            return null;

        bool startsCompacted = read.Revisions.Count > 0 && read.Revisions[0].Revision <= state.Config.History.CompactedRevision;
        var page = new WatchPage { NextRevision = read.NextRevision, StartsCompacted = startsCompacted };
        foreach (ConfigRevisionEvents revision in read.Revisions)
        {
            foreach (ConfigKeyChangeEvent change in revision.Events)
                page.Events.Add(Describe(change, revision.Revision));
        }

        return page;
    }

    private static WatchPage Reject(ConfigWatchBuffer history, ErrorCode error, long fromRevision)
    {
        var page = new WatchPage { Error = error, Message = ErrorText.Of(error), NextRevision = fromRevision };
        if (error != ErrorCode.Compacted)
            return page;

        if (fromRevision <= history.CompactedRevision)
            page.CompactedRevision = history.CompactedRevision;
        else
            (page.CompactedRevision, page.Message) = (history.Skipped.RoundUp(fromRevision), SkippedRevisions.Describe(fromRevision - 1));

        return page;
    }

    private static ConfigEvent Describe(ConfigKeyChangeEvent change, long revision) => new()
    {
        Entry = change.Current is { } current
            ? ConfigQueries.Describe(change.Key, current, keysOnly: false)
            : new ConfigEntry { Key = change.Key, ModifyRevision = revision, ModifyUnixMs = change.UnixMs },
        Previous = change.Previous is { } previous ? ConfigQueries.Describe(change.Key, previous, keysOnly: false) : null,
    };

    /// <summary>Builds the next batch of records for a watch on the audit log.</summary>
    /// <param name="from">The first record number, or 0 for the oldest retained record.</param>
    private static WatchPage? Records(CoordinationState state, long from, int maxBytes)
    {
        AuditLog log = state.Audit;
        if (from > log.NextNumber)
        {
            return new WatchPage
            {
                Error = ErrorCode.RevisionInFuture,
                Message = $"Cannot continue after audit record {from - 1}, because the audit log ends at record {log.NextNumber - 1}.",
            };
        }

        if (from != 0 && from < log.FirstNumber)
        {
            return new WatchPage
            {
                Error = ErrorCode.Compacted,
                Message = $"The audit records {from} to {log.FirstNumber - 1} are no longer retained. "
                    + $"Continue after record {log.FirstNumber - 1}, and increase auditKept in the access policy.",
            };
        }

        if (from == log.NextNumber)
            return null;

        var page = new WatchPage { NextAuditNumber = Math.Max(from, log.FirstNumber) };
        int bytes = 0;
        foreach (AuditEntry entry in log.After(page.NextAuditNumber - 1))
        {
            AuditRecord record = AuditLog.Describe(entry, state.LogTimeUs);
            bytes += record.CalculateSize();
            if (bytes > maxBytes && page.Audit.Count > 0)
                break;

            page.Audit.Add(record);
            page.NextAuditNumber = entry.Number + 1;
        }

        return page;
    }

    private static WatchPage? Leader(CoordinationState state, ObserveElection observe)
    {
        var now = new ElectionState();
        if (state.Grants.Find(HoldingKind.Election, observe.Name) is { } election)
        {
            ElectionChanged leader = LockTable.Describe(election);
            now = new ElectionState { Token = leader.Token, SessionId = leader.LeaderSessionId, Value = leader.Value };
        }

        return now.Equals(observe.Seen) ? null : new WatchPage { Election = now };
    }

    private static WatchPage? Notices(CoordinationState state, ObserveSession observe, long seenIndex)
    {
        if (state.Sessions.Find(observe.SessionId) is not { } session)
            return new WatchPage { Error = ErrorCode.SessionNotFound, Message = ErrorText.Of(ErrorCode.SessionNotFound) };

        bool hasNews = session.NoticeIndex > observe.SeenNotice || session.UnexpectedGrantChangeIndex > seenIndex;
        return hasNews ? new WatchPage { Session = Describe(session) } : null;
    }

    private static SessionNotices Describe(Session session)
    {
        // The number must be the same on every replica, because a client ignores a list with a lower number.
        var notices = new SessionNotices { SessionId = session.Id, Notice = session.NoticeIndex };
        foreach (LockClaim claim in session.GrantsInOrder())
            notices.Grants.AddRange(claim.Parts.Select(Describe));

        return notices;
    }

    private static SessionGrant Describe(PerResourceLockClaim part) => new()
    {
        Kind = part.Resource.Kind,
        Name = part.Resource.Name,
        Token = part.Claim.Token,
        EntryIndex = part.Claim.Id,
        RequestId = part.Claim.RequestId,
        ReleaseRequested = part.ReleaseRequest is not null,
        ReleaseReason = part.ReleaseRequest?.Reason ?? "",
        Shared = part.Mode is LockMode.Shared or LockMode.Upgradeable,
    };
}
