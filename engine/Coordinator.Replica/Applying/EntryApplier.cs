using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Brings the state forward: by committed entries, or by a snapshot in its place. Invariant: each entry is applied once, whatever later
/// activations hand out again; and Raft's configuration is the state's membership between turns, unless a snapshot is being installed.
/// </summary>
internal sealed class EntryApplier(
    ReplicaContext replica, ReplicaService service, StorageHistoryCheck history, StateComparison comparison, Quiescence quiescence,
    CommandAnswers commands, WatchAnswers watches)
{
    private readonly ApplyEffects _applied = new();

    public AppliedTerms Terms { get; } = new();

    /// <summary>Of the last entry here that changed the membership.</summary>
    public long MembershipIndex { get; private set; }

    /// <summary>For checks.</summary>
    public AppliedHook? Hook { get; set; }

    public void Apply(Message committed)
    {
        foreach (Entry entry in committed.Entries)
            Apply(entry);
        if (!IsApplying)
            return;
        foreach (Message response in committed.Responses)
            replica.Raft.Step(response);
    }

    /// <summary>Whether a leader's snapshot can take the place of what this replica has; if not, its service has ended.</summary>
    public bool MayInstall(Snapshot snapshot)
    {
        if (StopsAt(snapshot.Data))
            return false;
        // A leader's snapshot says which group it is of; which group this peer is of, its own database says (rule 1).
        GroupMembership own = replica.State.Membership;
        GroupMembership theirs = CoordinationState.ReadMembership(snapshot.Data);
        if (theirs.ClusterId == own.ClusterId && theirs.Group == own.Group)
            return true;
        service.Halt(ServiceState.Stopped, "The leader's snapshot is of another cluster or group: this silo is configured wrongly.");
        return false;
    }

    /// <summary>The snapshot is in force in storage.</summary>
    public void Installed(PreparedSnapshot stored)
    {
        replica.Effects.SnapshotInForce = stored.Pointer;
        if (stored.Snapshot.Index <= replica.State.AppliedIndex)
            return;
        Replace(CoordinationState.ReadSnapshot(stored.Snapshot.Data));
        MembershipChanged();
    }

    /// <summary>The state is not the one before, and what was decided between the two is not known entry by entry.</summary>
    public void Replace(CoordinationState state)
    {
        commands.FailAll("This replica was brought up to date by a snapshot; ask again.");
        watches.ServeChanged();
        long revisionBefore = replica.State.Revision;
        replica.State = state;
        watches.StateReplaced(revisionBefore);
        StateLoaded();
    }

    /// <summary>All that is known of the state is what it says itself.</summary>
    public void StateLoaded()
    {
        Terms.Reset(replica.State.AppliedIndex, replica.State.AppliedTerm);
        comparison.Reset();
    }

    /// <summary>By an entry, by a snapshot or by an activation. A peer that is not listed has left, or is yet to join.</summary>
    public void MembershipChanged()
    {
        history.Sightings.Keep(replica.State.Membership);
        Guid storageId = replica.Stored.StorageId;
        if (replica.State.Membership.Find(replica.Key.Peer) is { } listed && listed.StorageId != storageId)
            service.Halt(ServiceState.Quarantined, $"The stored storage id {storageId} is not the replicated {listed.StorageId}.");
    }

    /// <summary>A snapshot that this replica can't take over ends its service: one of a level that its program does not support.</summary>
    public bool StopsAt(ReadOnlyMemory<byte> snapshot) => StopsAt(CoordinationState.ReadFeatureLevel(snapshot));

    private bool StopsAt(int level)
    {
        if (level <= replica.Options.SupportedLevel)
            return false;
        service.TakeOut(ServiceState.Stopped, FeatureLevels.Unsupported(level, replica.Options.SupportedLevel));
        return true;
    }

    /// <summary>While it compares its storage it applies what is stored as committed.</summary>
    private bool IsApplying => replica.Service is ServiceState.Running or ServiceState.Comparing;

    private void Apply(in Entry entry)
    {
        // After a re-activation Raft hands out again what the state, which stayed, has already applied.
        if (entry.Index <= replica.State.AppliedIndex || !IsApplying)
            return;
        quiescence.StayAwake();
        CommandTicket? ticket = commands.BeginApplying(entry);
        Command? command = entry.Type != EntryType.Normal || entry.Data.IsEmpty
            ? null
            : ticket?.Command ?? Command.Parser.ParseFrom(entry.Data.Span);
        if (command?.RaiseFeatureLevel is { } raise && StopsAt(raise.Level))
            return;
        // What it compacts is still told to those who stood in front of it; what was written before a policy, to those who might see it.
        if (command is { CompactConfig: not null } or { PutAccessPolicy: not null })
            watches.ServeChanged();
        _applied.Clear();
        long revisionBefore = replica.State.Revision;
        ApplyResult result = entry.Type == EntryType.Normal ? ApplyCommand(entry, command, ticket) : ApplyPeerChange(entry);
        Terms.Applied(entry.Index, entry.Term);
        replica.Activation.Snapshots.Applied(entry);
        // The database's schema follows at the next start, which finds the level in what is stored.
        if (command?.RaiseFeatureLevel is not null)
            replica.Activation.Snapshots.AskFor();
        Hook?.Invoke(entry, result, _applied);
        watches.EntryApplied(_applied, revisionBefore);
        replica.Effects.SessionsEnded.AddRange(_applied.SessionsEnded);
        if (replica.IsLeader)
            replica.Effects.Warnings.AddRange(_applied.JobsAhead.Select(job => new ReplicaWarning.JobAhead(job.Name, job.AheadMs)));
        commands.Applied(result, _applied);
        if (command?.CheckState is { } check && comparison.Applied(check, entry.Index) is { } difference)
            service.TakeOut(ServiceState.Quarantined, difference);
    }

    private ApplyResult ApplyCommand(in Entry entry, Command? command, CommandTicket? ticket)
    {
        ApplyResult result = replica.State.Apply(entry.Index, entry.Term, entry.Stamp, command, _applied, ticket?.UnixMs);
        // Raft puts an empty entry in the place of a membership change that it refuses.
        return command is null && ticket is not null
            ? new ApplyResult(new CommandResult { Error = ErrorCode.PeerChangeInProgress }, 0, ErrorText.Of(ErrorCode.PeerChangeInProgress))
            : result;
    }

    /// <summary>The state decides what a change makes of the membership, from the log alone; Raft's configuration follows it.</summary>
    private ApplyResult ApplyPeerChange(in Entry entry)
    {
        ConfChangeV2 change = entry.Type == EntryType.ConfChange
            ? ConfChange.Decode(entry.Data).ToV2()
            : ConfChangeV2.Decode(entry.Data);
        Command? command = change.Context.IsEmpty ? null : Command.Parser.ParseFrom(change.Context.Span);
        ApplyResult result = replica.State.Apply(entry.Index, entry.Term, entry.Stamp, command, change, _applied);
        if (_applied.PeersChanged)
        {
            MembershipIndex = entry.Index;
            replica.Raft.ApplyConfChange(change);
            MembershipChanged();
        }
        return result;
    }
}
