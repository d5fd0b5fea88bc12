using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.Members;
using Coordinator.Replica.Requests;
using Coordinator.Replica.State.Members;

namespace Coordinator.Replica.Memory;

/// <summary>
/// Charges a replica's state to the memory budget of its process. As the leader, it rejects the commands for which its
/// own process or that of a responsive follower has no room.
/// </summary>
/// <remarks>
/// The decision is made before a command is proposed, so replicas with different heaps apply the same entries. Accepted
/// commands count until they are applied, so a burst cannot exceed a limit.
/// </remarks>
internal sealed class MemoryLimitChecker(ReplicaContext replica, PeerContactTracker peers)
{
    /// <summary>The message for a write that was not proposed, and that must wait for earlier writes.</summary>
    public const string BacklogText = "Earlier changes of settings are still being stored. Try again shortly.";

    private const string BusyText = "Earlier requests have reserved the available memory. Try again shortly.";

    /// <summary>Smaller commands fill the log and the history too slowly to matter.</summary>
    private const int LargeCommandBytes = 4096;

    /// <summary>The most that the other groups of the process cannot see of a turn's accepted commands.</summary>
    private const int MaxUnreportedBytes = 64 * 1024;

    /// <summary>The sessions of all groups that need no room, because a client needs one to delete keys.</summary>
    private const int GuaranteedSessions = 1024;

    private readonly Queue<Reservation> _pending = new();
    private long _pendingGrowth;
    private long _pendingBytes;
    private long _pendingCharge;
    private long _reportedCharge;

    /// <summary>Forgets applied commands, and reports the state to the budget.</summary>
    public void EndTurn()
    {
        while (_pending.TryPeek(out Reservation oldest) && (oldest.Ticket.IsCompleted || oldest.Ticket.WaitIndex != 0))
        {
            _pending.Dequeue();
            _pendingGrowth -= oldest.Growth;
            _pendingBytes -= oldest.Bytes;
            _pendingCharge -= oldest.Charge;
        }

        if (replica.Options.Memory is { } limits)
            Report(limits);
    }

    /// <summary>Returns the error for a command, or reserves its memory and returns <see langword="null"/>.</summary>
    public (ErrorCode Code, string Message)? Admit(CommandTicket ticket)
    {
        if (replica.Options.Memory is not { } limits || MemoryDemand.Of(ticket.Command, ticket.Payload.Length, replica.State) is not { } demand)
            return null;
        if (IsGuaranteedSession(ticket.Command, limits))
            return Reserve(ticket, demand, growth: 0, limits);

        return SettingsLimitChecker.AppliesTo(ticket.Command)
            ? AdmitSettings(ticket, demand, limits)
            : CheckBudget(ticket, demand, limits, BusyText) ?? Reserve(ticket, demand, growth: 0, limits);
    }

    /// <summary>Includes members that do not respond, because they must load the settings when they return.</summary>
    public HeapShares FindSmallestHeap(MemoryLimits limits)
    {
        if (peers.Memories.Count == 0)
            return limits.Heap;

        long smallest = limits.Heap.HeapBytes;
        foreach (PeerRecord member in replica.State.Membership.Peers)
        {
            if (peers.Memories.TryGetValue(member.Id, out PeerMemory memory))
                smallest = Math.Min(smallest, memory.HeapBytes);
        }

        return new HeapShares(smallest);
    }

    private (ErrorCode, string)? AdmitSettings(CommandTicket ticket, MemoryDemand demand, MemoryLimits limits)
    {
        Report(limits);
        SettingsVerdict verdict = SettingsLimitChecker.Check(ticket.Command, replica.State.Config, limits, FindSmallestHeap(limits), IsLarge(ticket));
        if (verdict.Problem is { } problem)
            return (ErrorCode.ConfigurationFull, problem);
        if (verdict.Growth > 0 && verdict.Growth + _pendingGrowth > verdict.Room)
            return (ErrorCode.Overloaded, BacklogText);

        bool isStaged = ticket.Command.Transaction is { Staged.IsLast: false };
        bool addsData = (verdict.Growth > 0 || isStaged) && ticket.Command.AuditAction != AuditAction.DraftRollout;

        // The last part of a staged transaction frees the memory of the earlier parts.
        long freed = limits.Account.LocalPeers * replica.State.Config.Staged.BytesAppliedBy(ticket.Command);
        demand = demand with
        {
            Priority = addsData ? MemoryPriority.Data : MemoryPriority.Session,
            SharedBytes = Math.Max(demand.SharedBytes, (HeapShares.SettingsCopies * verdict.Growth) - freed),
        };
        return CheckBudget(ticket, demand, limits, BacklogText) ?? Reserve(ticket, demand, verdict.Growth, limits);
    }

    private (ErrorCode, string)? CheckBudget(CommandTicket ticket, MemoryDemand demand, MemoryLimits limits, string retryText)
    {
        (long room, HeapShares heap) = FindLeastRoom(demand, limits);
        if (room < 0)
            return (ErrorCode.ConfigurationFull, DescribeFull(heap));

        bool outpacesSnapshots = IsLarge(ticket) && _pendingBytes + replica.Activation.Snapshots.BacklogBytes > limits.BacklogBytes;
        return room < _pendingCharge || outpacesSnapshots ? (ErrorCode.Overloaded, retryText) : null;
    }

    /// <summary>Returns the least room that a command would leave in a process, without pending commands.</summary>
    private (long Room, HeapShares Heap) FindLeastRoom(MemoryDemand demand, MemoryLimits limits)
    {
        long used = limits.Account.UsedBytes - _reportedCharge + demand.ChargeFor(limits.Account.LocalPeers);
        (long Room, HeapShares Heap) least = (limits.Heap.CeilingOf(demand.Priority) - used, limits.Heap);
        if (peers.Memories.Count == 0)
            return least;

        // A follower can lag, so its copy of the state is estimated from the leader's.
        var state = StateFootprint.Of(replica.State);
        foreach ((PeerId peer, PeerMemory memory) in peers.Memories)
        {
            HeapShares heap = new(memory.HeapBytes);
            long room = heap.CeilingOf(demand.Priority) - memory.OtherBytes - heap.ChargeOf(state.Settings) - state.PeerBytes - demand.ChargeFor(1);
            if (room < least.Room && peers.RespondsNow(peer))
                least = (room, heap);
        }

        return least;
    }

    private bool IsGuaranteedSession(Command command, MemoryLimits limits) => command.CreateSession is not null
        && replica.State.SessionCount + _pending.Count < Math.Max(4, GuaranteedSessions / limits.Account.Groups);

    private (ErrorCode, string)? Reserve(CommandTicket ticket, MemoryDemand demand, long growth, MemoryLimits limits)
    {
        Reservation reservation = new(ticket, growth, ticket.Payload.Length, demand.ChargeFor(limits.Account.LocalPeers));
        _pending.Enqueue(reservation);
        _pendingGrowth += growth;
        _pendingBytes += reservation.Bytes;
        _pendingCharge += reservation.Charge;
        if (_pendingCharge - _reportedCharge > MaxUnreportedBytes)
            Report(limits);

        return null;
    }

    private void Report(MemoryLimits limits)
    {
        _reportedCharge = _pendingCharge;
        limits.Account.Report(replica.Key.Peer, replica.IsLeader, StateFootprint.Of(replica.State), _pendingCharge);
    }

    private static bool IsLarge(CommandTicket ticket) => ticket.Payload.Length >= LargeCommandBytes;

    private static string DescribeFull(HeapShares heap) =>
        $"The request was not executed, because a process with a {heap.HeapBytes >> 20} MiB heap has used its memory budget. "
        + "Release locks or leases, close unused clients, delete keys and their history, or add memory.";

    /// <param name="Growth">The bytes that the command adds to the current keys.</param>
    /// <param name="Bytes">The size of its log entry.</param>
    private readonly record struct Reservation(CommandTicket Ticket, long Growth, int Bytes, long Charge);
}
