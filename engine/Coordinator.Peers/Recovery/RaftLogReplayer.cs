using Coordinator.Contracts;
using Coordinator.Grains.Recovery;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Peers.Recovery;

/// <summary>
/// Replays a surviving peer's log on top of the peer's snapshot, in the same way as a running replica.
/// </summary>
internal sealed class RaftLogReplayer
{
    private readonly Survivor _survivor;
    private readonly ApplyEffects _effects = new();

    /// <exception cref="RecoveryException">The snapshot does not contain a valid state.</exception>
    public RaftLogReplayer(Survivor survivor)
    {
        _survivor = survivor;
        try
        {
            State = CoordinationState.ReadSnapshot(survivor.Stored.Snapshot.Data);
        }
        catch (InvalidDataException e)
        {
            throw new RecoveryException($"The snapshot of peer {survivor.Key} in {survivor.Source} cannot be read: {e.Message}");
        }
    }

    public CoordinationState State { get; }

    /// <summary>Returns the state after all of a peer's entries, including uncommitted ones.</summary>
    /// <exception cref="RecoveryException">The data is invalid or was written by a newer version.</exception>
    public static CoordinationState ReplayAll(LoadedPeer loaded)
    {
        RaftLogReplayer replay = new(new Survivor("the database", Guid.Empty, loaded));
        replay.ApplyTo(long.MaxValue);
        return replay.State;
    }

    /// <summary>Applies the entries up to and including <paramref name="lastIndex"/>.</summary>
    /// <exception cref="RecoveryException">The log was written by a newer version.</exception>
    public void ApplyTo(long lastIndex)
    {
        foreach (Entry entry in _survivor.Stored.Entries)
        {
            if (entry.Index <= State.AppliedIndex || entry.Index > lastIndex)
                continue;
            _effects.Clear();
            Apply(entry);
        }
    }

    private void Apply(in Entry entry)
    {
        if (entry.Type != EntryType.Normal)
        {
            ConfChangeV2 change = entry.Type == EntryType.ConfChange
                ? ConfChange.Decode(entry.Data).ToV2()
                : ConfChangeV2.Decode(entry.Data);
            Command? context = change.Context.IsEmpty ? null : Command.Parser.ParseFrom(change.Context.Span);
            State.Apply(entry.Index, entry.Term, entry.Stamp, context, change, _effects);
            return;
        }
        Command? command = entry.Data.IsEmpty ? null : Command.Parser.ParseFrom(entry.Data.Span);
        // The entry upgrades the group to a feature level that this version does not support, so later entries could be
        // misinterpreted (safety rule 25).
        if (command?.RaiseFeatureLevel is { } raise && raise.Level > FeatureLevels.Known)
        {
            throw new RecoveryException(
                $"Entry {entry.Index} raises the group to feature level {raise.Level}, but this version supports only level {FeatureLevels.Known}. "
                + $"Use a newer version of Coordinator.");
        }
        State.Apply(entry.Index, entry.Term, entry.Stamp, command, _effects);
    }
}
