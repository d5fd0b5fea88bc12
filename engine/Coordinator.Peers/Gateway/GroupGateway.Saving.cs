using Coordinator.Contracts;
using Coordinator.Grains.Backup;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>
/// Saves a snapshot for an operator. Invariant: one at a time in a silo, from the request until the last byte is sent or
/// the caller has left, since each takes memory for the whole state of a group.
/// </summary>
public partial class GroupGateway
{
    /// <summary>The silo's.</summary>
    internal SnapshotSlot SnapshotSlot { get; set; } = new();

    /// <summary>The group as of a moment after this was called; to be disposed of when it has been sent.</summary>
    /// <param name="abandoned">The caller no longer waits: <see cref="OperationCanceledException"/>.</param>
    public virtual async Task<SavedGroup> SaveAsync(int group, CancellationToken abandoned)
    {
        if (group != _group)
            return Unsaved(ErrorCode.InvalidRequest, $"There is no group {group}; there is group {_group}.");
        if (!SnapshotSlot.TryTake())
            return Unsaved(ErrorCode.SnapshotInProgress, ErrorText.Of(ErrorCode.SnapshotInProgress));
        SavedGroup? saved = null;
        SaveFuture? asked = null;
        try
        {
            RequestOrigin origin = NewOrigin();
            while (true)
            {
                if (await FindAsync(LocateSnapshotSource, origin, abandoned) is not ServingPeer.Local target)
                    return WhyNotHere(origin);
                var future = new SaveFuture();
                if (!target.Peer.TryPost(future))
                    return Unsaved(FullCode, OverloadedText);
                asked = future;
                SaveOutcome outcome = await future.Outcome.WaitAsync(abandoned);
                if (outcome.State is not null)
                    return saved = new SavedGroup(ErrorCode.Ok, "", outcome.State, ReleaseSnapshotSlot);
                if (!await IsForAnotherAsync(target, outcome.Error, LocateReader, abandoned))
                    return Unsaved(outcome.Error, outcome.Message);
            }
        }
        finally
        {
            // What was asked for is still made when its caller has left: the next may begin only then.
            if (asked is { Outcome.IsCompleted: false })
                RunInBackground(ReleaseAfterAsync(asked));
            else if (saved is null)
                ReleaseSnapshotSlot();
        }
    }

    /// <summary>Only a peer in this process can save its state; for another silo's the operator asks there.</summary>
    private ServingPeer.Local? LocateSnapshotSource() => LocateReader(isForwarded: true) as ServingPeer.Local;

    private SavedGroup WhyNotHere(RequestOrigin origin) =>
        _others is not null && _peers.Count == 0
            ? Unsaved(ErrorCode.NotLeader, $"This silo has no peer of group {_group}, and so no state of it to save: ask a silo that has one.")
        : _others?.LeadersSilo(LocalStatus()) is not null
            ? Unsaved(ErrorCode.NotLeader, $"This silo's peer of group {_group} is still catching up with the others: ask another silo.")
        : Unsaved(NoLeaderCodeFor(origin), NoLeaderText);

    private async Task ReleaseAfterAsync(SaveFuture asked)
    {
        await asked.Outcome;
        ReleaseSnapshotSlot();
    }

    private void ReleaseSnapshotSlot() => SnapshotSlot.Release();

    private static SavedGroup Unsaved(ErrorCode error, string message) => new(error, message, null);
}
