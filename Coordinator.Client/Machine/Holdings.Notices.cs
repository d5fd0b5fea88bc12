using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Handles forced releases and release requests. From the first grant on, and again on each connection, the server
/// sends the complete list of the session's grants. A missed notification therefore does no harm.
/// </summary>
internal sealed partial class Holdings
{
    private void Observe(Session session)
    {
        if (session.Observer is not null)
            return;
        session.Observer = new SessionStream(session.Id) { Session = session, Id = open.NewId() };
        open.Add(session.Observer);
    }

    /// <summary>
    /// Schedules a new subscription after the cluster rejected one, for example for lack of capacity. Cached locks are
    /// released, because other clients cannot request them while the session is not observed.
    /// </summary>
    public void ObserveLater(Session session, ErrorCode code, string message)
    {
        if (!session.IsUnobserved)
            effects.Log(new ClientEvent.SessionNotObserved(session.Id, code, message));
        session.IsUnobserved = true;
        open.RetryLater(session.Observer!);
        GiveBackKept(session);
    }

    public void StopObserving(Session session)
    {
        if (session.Observer is not { } observer)
            return;
        session.Observer = null;
        streams.Withdraw(observer);
    }

    public void OnNotices(Session session, Position? position, SessionNotices notices)
    {
        session.IsUnobserved = false;
        session.Told = (position?.Index ?? 0, notices.Holdings.ToLookup(one => new ResourceKey(one.Kind, one.Name)));
        foreach (Holding holding in session.Holdings.ToArray())
            Compare(holding);
    }

    /// <summary>
    /// Compares a grant with the server's latest list. New grants are also compared, because no further list might
    /// arrive. The list can overtake the grant, and a reentry can join a grant whose release was already requested.
    /// </summary>
    private void Compare(Holding holding)
    {
        // Skip a grant that was lost together with an earlier one, or that is newer than the list.
        if (holding.Node is null || holding.Session.Told is not { } told || holding.Token > told.Index)
            return;
        SessionHolding?[] found = [.. Enumerable.Range(0, holding.Request.Names.Count).Select(part => Find(told.Holdings, holding, part))];
        if (found.Contains(null))
            Lose(holding, "The cluster ended the grant.", isOverInLog: found.Length == 1);
        // A caller that has not received the grant yet is notified when it does.
        else if (holding is { IsReleaseRequested: false, Unmeasured: null } && Array.Find(found, one => one!.ReleaseRequested) is { } asked)
            AskForRelease(holding, asked.ReleaseReason);
    }

    private void AskForRelease(Holding holding, string reason)
    {
        if (holding.Unused is not null)
        {
            GiveBack(holding);
            return;
        }
        // The cluster automatically requests the release of a cacheable lock, without giving a reason.
        if (reason.Length == 0 && holding.IsKept)
            reason = "Another client requested the lock.";
        holding.IsReleaseRequested = true;
        effects.Add(new ClientEffect.ReleaseRequested(holding, reason));
        effects.Log(new ClientEvent.ReleaseRequested(holding.Name, holding.Token, reason));
    }

    private static SessionHolding? Find(ILookup<ResourceKey, SessionHolding> held, Holding holding, int part)
    {
        ResourceKey key = holding.Request.KeyOf(part);
        // During an upgrade, the list can contain either token. Any entry matches, because a session holds a lock only
        // once.
        bool isUpgrading = holding.Queues.Count == 1 && holding.Queues[0].IsUpgrading;
        IEnumerable<SessionHolding> alike = held[key].Where(one => isUpgrading || one.Token == holding.Token);
        return holding.Request.IsCounted ? FindPermits([.. alike], holding, key) : alike.FirstOrDefault();
    }

    /// <summary>
    /// Finds the list entry for a semaphore grant. Grants from the same log entry share a token, and below feature
    /// level 9 releasing one can remove the other. The remaining entry then belongs to this grant.
    /// </summary>
    private static SessionHolding? FindPermits(SessionHolding[] alike, Holding holding, ResourceKey key)
    {
        if (Array.Find(alike, one => one.RequestId == holding.RequestId) is { } own)
            return own;
        if (alike.Length == 0)
            return null;
        Holding[] held = [.. holding.Session.Holdings.Where(one => one.Request.IsCounted && one.Request.KeyOf(0) == key && one.Token == holding.Token)];
        SessionHolding[] left = [.. alike.Where(one => !Array.Exists(held, other => other.RequestId == one.RequestId))];
        int place = Array.IndexOf([.. held.Where(one => !Array.Exists(alike, other => other.RequestId == one.RequestId))], holding);
        return place >= 0 && place < left.Length ? left[place] : null;
    }
}
