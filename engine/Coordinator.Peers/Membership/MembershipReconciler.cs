using System.Security.Cryptography;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Completes membership changes (rules 1, 9). On every silo it deletes what is stored of a peer that has left. On the
/// leader's it also proposes peers that were made and not proposed, promotes learners that have caught up, puts them in the
/// place of the peers that they replace, and, where that is configured, replaces lost peers. Each pass derives the next
/// step from what is stored and reported, so a change that was interrupted continues under any leader. Invariants: a peer
/// id is never used for a second storage; only the rows of a peer that has left for good are deleted.
/// </summary>
internal sealed class MembershipReconciler : IAsyncDisposable
{
    private readonly HostedGroup _group;
    private readonly ILogger _log;
    private readonly PeerAdder _adder;
    private readonly LostPeers _lost;
    private readonly GroupChangeDetector _changes;
    private readonly CancellationTokenSource _stopping = new();
    private bool _isUnfinished = true;
    private Task _pass = Task.CompletedTask;

    public MembershipReconciler(HostedGroup group, TimeProvider time, ILogger log)
    {
        _group = group;
        _log = log;
        _changes = new GroupChangeDetector(group);
        _adder = new PeerAdder(group, log);
        _lost = new LostPeers(group, time);
    }

    /// <summary>
    /// Begins a pass, unless one is running or there is nothing to do: nothing has changed, and no step waits for time to
    /// pass. Called by one thread at a time.
    /// </summary>
    /// <returns>Whether to call it again even if nothing changes.</returns>
    public bool Poll()
    {
        if (_pass.IsCompleted)
        {
            if (_stopping.IsCancellationRequested || !(_changes.DetectChange() | _isUnfinished))
                return false;
            _pass = Task.Run(TryReconcileAsync);
        }
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _pass;
        _stopping.Dispose();
    }

    private async Task TryReconcileAsync()
    {
        _isUnfinished = true;
        try
        {
            _isUnfinished = await ReconcileAsync();
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // Whoever is next finds the step again.
        }
        catch (Exception problem)
        {
            // The database is not available, or the group has lost its leader: the next pass finds the step again.
            HostLog.ReplacementWaits(_log, _group.Number, problem);
        }
    }

    /// <returns>Whether there is more to do, even if nothing changes.</returns>
    private async Task<bool> ReconcileAsync()
    {
        await _group.Changing.WaitAsync(_stopping.Token);
        try
        {
            GroupView view = _group.View();
            _group.Host.BeforeReconciling(view);
            PeerLoop[] departed = [.. _group.Peers.Where(peer => view.HasLeft(peer.Peer, peer.StorageId))];
            foreach (PeerLoop left in departed)
                await RemoveDepartedAsync(left);
            // Without a quorum nothing can be changed.
            if (_group.SettledLeader() is not { } leader)
                return departed.Length > 0;
            return leader.Membership.ConfState.VotersOutgoing.Count > 0
                || await TakeStepAsync(leader, view) || departed.Length > 0;
        }
        finally
        {
            _group.Changing.Release();
        }
    }

    /// <summary>
    /// Stops a peer that has left the group, and deletes what is stored of it. Its database may be away, and perhaps that is why it
    /// was replaced: then the next pass tries again, and the group's other changes don't wait for that.
    /// </summary>
    private async Task RemoveDepartedAsync(PeerLoop left)
    {
        HostLog.PeerLeft(_log, left.Key);
        left.Retire();
        try
        {
            // The rows first: once the peer is released, nothing here remembers that it has rows.
            await left.Database.RemovePeerAsync(left.Key, left.StorageId, _stopping.Token);
            await _group.Host.ReleasePeerAsync(left, _stopping.Token);
        }
        catch (Exception problem) when (DatabaseConnections.IsFault(problem))
        {
            HostLog.ReplacementWaits(_log, _group.Number, problem);
        }
    }

    /// <returns>
    /// Whether there is more to do; with lost peers and learners there is, since time alone may allow the next step.
    /// </returns>
    private async Task<bool> TakeStepAsync(ReplicaStatus leader, GroupView view)
    {
        GroupMembership membership = leader.Membership;
        await _lost.UpdateAsync(membership, view, _stopping.Token);
        if (Unproposed(membership, view) is { } made)
        {
            await _adder.ProposeAsync(made, _stopping.Token);
            return true;
        }
        foreach (PeerRecord peer in membership.Peers)
        {
            if (await TryFinishAsync(leader, peer, view))
                return true;
        }
        if (_lost.Next(membership, view) is { } lost)
            await ReplaceAsync(leader, lost);
        return _lost.Any || membership.ConfState.Learners.Count > 0
            || view.Facts.Any(fact =>
                fact.Purpose is { Replaces: > 0 } purpose && membership.Find(new PeerId(purpose.Replaces)) is not null);
    }

    /// <summary>A peer that was made for the group and is not a member yet.</summary>
    private PeerRecord? Unproposed(GroupMembership membership, GroupView view)
    {
        GroupFact? made = membership.Peers.Count >= Limits.PeersPerGroupMax
            ? null
            : view.Facts.FirstOrDefault(fact => fact.Purpose is not null && fact.PeerId >= membership.NextPeerId.Value);
        if (made is null)
            return null;
        PeerId id = PeerStatusReport.IdOf(made);
        return new PeerRecord(id, new Guid(made.StorageId.Span), _group.Host.LocationOf(id));
    }

    /// <summary>Takes the next step for a member that joins or replaces another.</summary>
    /// <returns>Whether a step was taken.</returns>
    private async Task<bool> TryFinishAsync(ReplicaStatus leader, PeerRecord peer, GroupView view)
    {
        GroupMembership membership = leader.Membership;
        bool learns = membership.ConfState.Learners.Contains(peer.Id);
        if (learns && _lost.IsLost(peer.Id))
            return await ChangeAsync(new PeerChange { Remove = peer.Id.Value });
        // Its silo is not reached: what the peer is for is known once it is.
        if (view.FactOf(peer) is not { } fact)
            return false;
        if (fact.Purpose is null)
            return learns && await ChangeAsync(new PeerChange { Remove = peer.Id.Value });
        var replaced = new PeerId(fact.Purpose.Replaces);
        if (membership.Find(replaced) is null)
            return learns && !fact.Purpose.StaysLearner && await PromoteAsync(peer);
        return await ReplaceAsync(leader, peer, replaced, learns, view);
    }

    /// <summary>
    /// Puts the peer in the place of the other by one joint change. A leader that is to be replaced first hands leadership
    /// over.
    /// </summary>
    private async Task<bool> ReplaceAsync(
        ReplicaStatus leader, PeerRecord peer, PeerId replaced, bool learns, GroupView view)
    {
        PeerId[] rest = [.. leader.Membership.ConfState.Voters.Where(voter => voter != replaced && voter != peer.Id)];
        if (!view.WouldServe([.. rest, peer.Id]))
            return false;
        if (replaced == leader.Peer)
        {
            LeaderTransfer transfer = _group.TransferLeader(_group.Host.LeaderTimeout);
            if (transfer.IsPossible(_group.Find(leader.Peer)!))
                return await transfer.ToAsync(PeerId.None, _stopping.Token) is null;
            return learns && await PromoteAsync(peer);
        }
        PeerChange remove = new() { Remove = replaced.Value };
        bool isDone = learns
            ? await ChangeAsync(new PeerChange { Promote = peer.Id.Value }, remove)
            : await ChangeAsync(remove);
        if (isDone)
            HostLog.PeerReplaced(_log, _group.KeyOf(replaced), peer.Id.Value);
        return isDone;
    }

    private async Task<bool> PromoteAsync(PeerRecord peer)
    {
        bool isDone = await ChangeAsync(new PeerChange { Promote = peer.Id.Value });
        if (isDone)
            HostLog.PeerVotes(_log, _group.KeyOf(peer.Id));
        return isDone;
    }

    private async Task ReplaceAsync(ReplicaStatus leader, PeerRecord lost)
    {
        ClusterAnswer answer = await _adder.AddAsync(
            new GrowGroup
            {
                Nonce = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(CommandRules.NonceBytes)),
                Silo = _group.Host.DefaultLocation(leader.Membership, lost.Id),
                Replaces = lost.Id.Value,
            },
            _stopping.Token);
        if (answer.Error == ErrorCode.Ok)
            HostLog.PeerLost(_log, _group.KeyOf(lost.Id), answer.PeerId);
    }

    /// <summary>False: refused, or the outcome is unknown; the next pass finds out.</summary>
    private async Task<bool> ChangeAsync(params PeerChange[] changes)
    {
        var command = new Command
        {
            Caller = _group.Host.Caller,
            ChangePeers = new ChangePeers { Changes = { changes } },
        };
        CommandAnswer answer = await _group.Gateway.ExecuteHereAsync(command, _stopping.Token);
        return answer.Result.Error == ErrorCode.Ok;
    }
}
