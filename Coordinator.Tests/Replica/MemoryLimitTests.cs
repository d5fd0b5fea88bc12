using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Peers.Storage.Log;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.Memory;
using Coordinator.Replica.Messages;
using Coordinator.Replica.State;
using Coordinator.Server.Hosts;
using Coordinator.Tests.Client;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Replica;

/// <summary>Tests a leader that has room for ten of the values that <see cref="Put"/> writes by default.</summary>
public sealed class MemoryLimitTests
{
    private const long Heap = 384 << 20;

    private readonly MemoryBudget _budget = new(Heap);
    private readonly ClusterMemoryAccount _cluster;
    private readonly GroupMemoryAccount _account;
    private MachineUnderTest _peer;

    public MemoryLimitTests()
    {
        _cluster = new(_budget, groups: 2);
        _account = new(_cluster);
        _account.SetLocalPeers(1);
        _peer = CreatePeer(new ConfState { Voters = [new(1)] });
        _peer.Elect(voter: 0);
    }

    [Theory]
    [InlineData(192, 9)]
    [InlineData(384, 28)]
    public void The_limit_follows_from_the_heap(long heap, long limit) => Assert.Equal(limit, new HeapShares(heap << 20).SettingsBytes >> 20);

    [Fact]
    public void Neither_concurrent_writes_nor_a_rollback_exceed_the_limit_and_a_delete_makes_room()
    {
        _peer.Turn(machine => Enumerable.Range(0, 20).ToList().ForEach(i => machine.Submit(MachineUnderTest.Ticket(Put($"a/{i}")))));
        _peer.WriteAll();

        Assert.Equal(10, _peer.Machine.State.KeyCount);
        Assert.Equal(ErrorCode.ConfigurationFull, Do(Put("b")));
        Assert.Equal(ErrorCode.Ok, Do(new() { DeleteConfig = new() { Key = "a/0" } }));
        Assert.Equal(ErrorCode.Ok, Do(Put("b")));
        Assert.Equal(ErrorCode.ConfigurationFull, Do(new() { RollBackConfig = new() { Prefix = "a/", Revision = 10 } }));
        Assert.Equal(ErrorCode.Ok, Do(new() { RollBackConfig = new() { Revision = 10 } }));
    }

    [Fact]
    public void A_staged_transaction_can_replace_all_settings_but_cannot_exceed_the_limit()
    {
        long session = CreateSession();
        ErrorCode Stage(string prefix, int count) => Enumerable.Range(0, count).Select(i => Do(new()
        {
            SessionId = session,
            Transaction = new()
            {
                Then = { new ConfigOperation { Put = Put($"{prefix}{i}").PutConfig } },
                Staged = new() { EarlierParts = i, IsLast = i == count - 1 },
            },
        })).FirstOrDefault(error => error != ErrorCode.Ok);

        Assert.Equal((ErrorCode.Ok, ErrorCode.Ok), (Stage("a/", 10), Stage("a/", 10)));
        Assert.Equal(ErrorCode.ConfigurationFull, Stage("b/", 100));
        Assert.InRange(_peer.Machine.State.Config.Staged.Bytes, 1, 21 * 105_000);

        Do(new() { SessionId = session, EndSession = new() });
        session = CreateSession();
        Assert.Equal(ErrorCode.ConfigurationFull, Stage("b/", 3));
        Assert.Equal((2, 10), (_peer.Machine.State.Revision, _peer.Machine.State.KeyCount));
    }

    [Fact]
    public void Exempt_commands_pass_in_a_process_that_another_group_has_filled()
    {
        Do(Put("a"));
        _cluster.Replace(default, new(500 << 20, 0));
        const string Members = "orleans/shop/clusters/1/members/";

        Assert.Equal(ErrorCode.ConfigurationFull, Do(Put("b", 1)));
        Command[] exempt =
        [
            Put("a"), Put("w/~partitions/plan"), Put("w/~partitions/members/1"), Put($"{Members}version"), Put($"{Members}silos/1"), Put($"{Members}alive/1"),
            new() { CreateSession = new() { TtlUs = 60_000_000 } }, new() { AcquireLease = new() { Name = "x", TtlUs = 60_000_000 } },
            Step(AuditAction.DropRollout, "c"), Step(AuditAction.DraftRollout, "~releases/~check-1"),
            new() { Transaction = new() { Then = { new ConfigOperation { Delete = new() { Key = "a" } }, new ConfigOperation { Put = Put("b").PutConfig } } } },
        ];
        Assert.All(exempt, command => Assert.Equal(ErrorCode.Ok, Do(command)));
        Assert.Contains(ErrorCode.ConfigurationFull, Enumerable.Range(2, 50).Select(i => Do(Step(AuditAction.DraftRollout, $"~releases/~check-{i}"))));
    }

    [Fact]
    public void Large_writes_wait_for_a_slow_snapshot()
    {
        Assert.Equal(13, Enumerable.Range(0, 20).Count(_ => Do(Put("a", 1_000_000)) != ErrorCode.Overloaded));
        Assert.Equal(ErrorCode.Ok, Do(Put("b", 1)));

        _peer.Turn(machine => machine.SnapshotWritten(1, 1, durable: true));

        Assert.Equal(ErrorCode.Ok, Do(Put("a", 1_000_000)));
    }

    [Fact]
    public void A_lease_overtakes_large_writes_which_keep_their_order()
    {
        Do(Put("a", 1_000_000));
        Command[] writes = [.. Enumerable.Range(0, 8).Select(_ => Put("a", 1_000_000)), Put("a", 1)];
        Command lease = new() { AcquireLease = new() { Name = "x", TtlUs = 60_000_000 } };
        long index = _peer.Machine.Raft.LastIndex;
        _peer.Completed.Clear();

        _peer.Turn(machine => Array.ForEach([.. writes, lease], command => machine.Submit(MachineUnderTest.Ticket(command))));
        Assert.Equal(index + 4, _peer.Machine.Raft.LastIndex);
        _peer.WriteAll();

        Assert.All(_peer.Completed, completed => Assert.Equal(ErrorCode.Ok, completed.Response.Result.Error));
        Assert.Equal((10, 3), (_peer.Completed.Count, _peer.Completed.FindIndex(completed => completed.Ticket.Command.AcquireLease is not null)));
        Assert.Single(_peer.Machine.State.Query(new Query { GetConfig = new() { Key = "a" } }).Entries[0].Value);
    }

    [Fact]
    public void A_held_write_is_rejected_if_the_earlier_writes_stall()
    {
        Do(Put("a", 1_000_000));
        _peer.Completed.Clear();
        _peer.Turn(machine => Enumerable.Range(0, 4).ToList().ForEach(_ => machine.Submit(MachineUnderTest.Ticket(Put("a", 1_000_000)))));

        _peer.Turn(afterUs: new ReplicaOptions().CommandTimeoutUs + 1);

        Assert.Equal(4, _peer.Completed.Count);
        Assert.Equal(3, _peer.Completed.Count(completed => completed.Response.Result.Error == ErrorCode.OutcomeUnknown));
    }

    [Fact]
    public void The_histories_of_all_groups_limit_large_writes()
    {
        _cluster.Replace(default, new(0, 80 << 20));

        Assert.Equal((ErrorCode.ConfigurationFull, ErrorCode.Ok), (Do(Put("a")), Do(Put("a", 1))));
    }

    [Theory]
    [InlineData(150, 0, ErrorCode.Ok)]
    [InlineData(0, 300, ErrorCode.ConfigurationFull)]
    public void Retained_history_never_prevents_locks(long historyMiB, long recordsMiB, ErrorCode ofSmallWrite)
    {
        _cluster.Replace(default, new(0, historyMiB << 20, recordsMiB << 20));

        Assert.Equal((ErrorCode.Ok, ofSmallWrite), (Do(Acquire(CreateSession(), 0)), Do(Put("a", 1))));
    }

    [Fact]
    public void A_burst_of_locks_stays_within_the_budget_and_a_release_makes_room()
    {
        long session = CreateSession();
        LeaveRoom(MemoryPriority.Data, 1 << 20);

        _peer.Turn(machine => Enumerable.Range(0, 1000).ToList().ForEach(i => machine.Submit(MachineUnderTest.Ticket(Acquire(session, i)))));
        _peer.WriteAll();
        int number = 1000;
        while (Do(Acquire(session, number)) == ErrorCode.Ok)
            number++;

        Assert.InRange(_budget.Heap.CeilingOf(MemoryPriority.Data) - _budget.UsedBytes, 0, 32 * 1024);
        long index = _peer.Machine.State.AppliedIndex;
        Assert.Equal(ErrorCode.ConfigurationFull, Do(Acquire(session, number)));
        Assert.Equal(ErrorCode.ConfigurationFull, Do(new() { AcquireLease = new() { Name = NameOf(0), Owner = NameOf(0), TtlUs = 60_000_000 } }));
        Assert.Equal(index, _peer.Machine.State.AppliedIndex);
        Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, AcquireLock = new() { Name = "leader", Kind = HoldingKind.Election } }));

        Assert.All(Enumerable.Range(0, 3), i => Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, ReleaseLock = new() { Name = NameOf(i) } })));
        Assert.Equal(ErrorCode.Ok, Do(Acquire(session, number)));
    }

    [Fact]
    public void A_long_reason_for_a_release_request_needs_room_for_each_holder()
    {
        for (int i = 0; i < 100; i++)
            Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = CreateSession(), AcquireLock = new() { Name = "shared", Shared = true } }));
        long token = _peer.Completed[0].Response.Result.Token;
        LeaveRoom(MemoryPriority.Essential, 100_000);

        Assert.Equal(ErrorCode.ConfigurationFull, Do(new() { RequestRelease = new() { Name = "shared", Reason = NameOf(0) } }));
        Assert.Equal(ErrorCode.Ok, Do(new() { RequestRelease = new() { Name = "shared", Reason = NameOf(0), Token = token } }));

        LeaveRoom(MemoryPriority.Essential, -1);
        Assert.Equal(ErrorCode.Ok, Do(new() { RequestRelease = new() { Name = "shared", Reason = "deployment" } }));
    }

    [Fact]
    public async Task A_nearly_full_budget_causes_a_warning()
    {
        FakeTimeProvider time = new();
        using RecordedLog log = new();
        await using CapacityMonitor monitor = new([], _budget, time, log);
        LeaveRoom(MemoryPriority.Data, _budget.Heap.CeilingOf(MemoryPriority.Data) / 10);

        time.Advance(TimeSpan.FromMinutes(1));
        await TestWaits.UntilAsync(() => !log.Lines.IsEmpty);

        Assert.Equal(1070, Assert.Single(log.Lines).Id);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(48, true)]
    public void Past_grants_are_trimmed_only_after_the_records_of_all_groups_have_used_their_share(long othersMiB, bool isTrimmed)
    {
        const int Grants = 1500;
        _account.SetLocalPeers(9);
        _cluster.Replace(default, new(0, 0, othersMiB << 20));
        long session = CreateSession();

        for (int i = 0; i < Grants; i++)
        {
            Assert.Equal(ErrorCode.Ok, Do(Acquire(session, i)));
            Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, ReleaseLock = new() { Name = NameOf(i) } }));
        }

        CoordinationState state = _peer.Machine.State;
        Assert.Equal(isTrimmed, state.TrimmableBytes <= _budget.Heap.RecordBytes / 2 / 9);
        Assert.Equal(isTrimmed, state.Grants.Ended.Short.Count < Grants);
        Assert.Equal(NameOf(Grants - 1), state.Grants.Ended.Before(0).First().Name);
        Assert.Equal(state.ContentsHash(), CoordinationState.ReadSnapshot(state.Freeze().Serialize()).ContentsHash());
    }

    [Fact]
    public void Finished_job_runs_leave_room_for_locks()
    {
        const int Jobs = 100, Runs = 20;
        _account.SetLocalPeers(27);
        long session = CreateSession();
        for (int job = 0; job < Jobs; job++)
        {
            string name = $"job/{job}";
            Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, PutJob = new() { Name = name, Schedule = "A" } }));
            for (int run = 0; run < Runs; run++)
            {
                AcquireLock start = State.JobGroup.Claim(++_peer.UnixMs, _peer.Machine.State.Jobs.Find(name)!.Version, job: name);
                start.Label = new('x', 1000);
                Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, AcquireLock = start }));
                ReleaseLock end = new() { Name = name, Result = new() { Outcome = RunOutcome.Succeeded } };
                Assert.Equal(ErrorCode.Ok, Do(new() { SessionId = session, ReleaseLock = end }));
            }
        }

        Assert.Equal(ErrorCode.Ok, Do(Acquire(session, 0)));
        CoordinationState state = _peer.Machine.State, loaded = CoordinationState.ReadSnapshot(state.Freeze().Serialize());
        Assert.Equal([_peer.UnixMs - 1, _peer.UnixMs], state.Jobs.Find($"job/{Jobs - 1}")!.Past.TakeLast(2).Select(past => past.Run.Due.DueMs));
        Assert.Equal((state.ContentsHash(), state.TrimmableRunBytes), (loaded.ContentsHash(), loaded.TrimmableRunBytes));
    }

    [Fact]
    public async Task A_peer_builds_only_as_many_pages_as_fit_into_the_share_of_its_group()
    {
        ListingLimiter limiter = new(new MemoryLimits(_budget.Heap, 0, _account));
        TaskCompletionSource<QueryResponse> page = new();
        int started = 0;

        Task[] listings = [.. Enumerable.Range(0, 20).Select(_ => limiter.RunAsync(isSerializable: false, List, CancellationToken.None))];

        Assert.Equal(6, started);
        Assert.True(limiter.RunAsync(isSerializable: true, () => Task.FromResult(new QueryResponse()), CancellationToken.None).IsCompleted);
        page.SetResult(new QueryResponse());
        await Task.WhenAll(listings);
        Assert.Equal(20, started);

        Task<QueryResponse> List()
        {
            Interlocked.Increment(ref started);
            return page.Task;
        }
    }

    [Fact]
    public void A_state_beyond_the_budget_still_allows_sessions_renewals_and_deletes()
    {
        Do(Put("a"));
        Do(new() { AcquireLease = new() { Name = "x", TtlUs = 60_000_000 } });
        long lease = _peer.Completed[0].Response.Result.Token;
        _budget.ChargeState(2 * Heap);

        Assert.Equal(ErrorCode.ConfigurationFull, Do(Acquire(CreateSession(), 0)));
        Assert.Equal(ErrorCode.Ok, Do(new() { RenewLease = new() { Name = "x", LeaseId = lease } }));
        Assert.Equal(ErrorCode.Ok, Do(new() { ReleaseLease = new() { Name = "x", LeaseId = lease } }));
        Assert.Equal(ErrorCode.Ok, Do(new() { Transaction = new() { Then = { new ConfigOperation { Delete = new() { Key = "a" } } } } }));
        Assert.True(_budget.TryCharge(1 << 20, MemoryPriority.Connection, out _));
        Assert.False(_budget.TryCharge(Heap / 10, MemoryPriority.Connection, out _));
    }

    [Fact]
    public void The_leader_accepts_only_what_a_responsive_follower_can_hold()
    {
        _peer = CreatePeer(MachineUnderTest.ThreeVoters);
        _peer.Elect(voter: 2);
        Envelope response = _peer.From(new Message { Type = MessageType.HeartbeatResp, From = new(3), Term = _peer.Machine.Raft.Term });
        Command lease = new() { AcquireLease = new() { Name = "x", TtlUs = 60_000_000 } };

        _peer.Turn(machine => machine.Receive(response with { Memory = new(HeapBytes: 100 << 20, OtherBytes: 65 << 20) }));
        Assert.Equal(ErrorCode.ConfigurationFull, Do(lease));
        Assert.Contains("100 MiB heap", _peer.Completed[0].Response.Message, StringComparison.Ordinal);

        _peer.Turn(machine => machine.Receive(response with { Memory = new(HeapBytes: 100 << 20, OtherBytes: 60 << 20) }));
        long index = _peer.Machine.Raft.LastIndex;
        _peer.Turn(machine => machine.Submit(MachineUnderTest.Ticket(lease)));
        Assert.Equal(index + 1, _peer.Machine.Raft.LastIndex);
    }

    [Fact]
    public void Each_local_peer_and_the_own_client_are_charged_for_grants_and_a_closed_group_returns_its_charge()
    {
        Do(Acquire(CreateSession(), 0));
        long ofOnePeer = _budget.UsedBytes;
        _account.SetLocalPeers(3);
        _peer.Turn();
        Assert.Equal(3 * ofOnePeer, _budget.UsedBytes);

        _account.Report(new(2), isLeader: false, state: default, pendingBytes: 0);
        Assert.Equal(3 * ofOnePeer, _budget.UsedBytes);

        _budget.ServesApplication = true;
        _peer.Turn();
        Assert.InRange(_budget.UsedBytes - (3 * ofOnePeer), 2048, 4096);

        Do(Put("a"));
        _account.Close();
        _peer.Turn();
        Assert.Equal(0, _budget.UsedBytes);
    }

    [Fact]
    public void Large_snapshots_load_one_at_a_time_unless_a_load_stalls()
    {
        FakeTimeProvider time = new();
        SnapshotLoadLimiter loads = new(100, time);

        Assert.True(loads.TryReserve(new(0, new(1)), 500));
        Assert.False(loads.TryReserve(new(0, new(2)), 60));
        loads.Release(new(0, new(1)));
        Assert.True(loads.TryReserve(new(0, new(2)), 60));
        Assert.False(loads.TryReserve(new(0, new(3)), 60));
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.True(loads.TryReserve(new(0, new(3)), 60));
    }

    private MachineUnderTest CreatePeer(ConfState members) => new(members, new MemoryLimits(_budget.Heap, 1 << 20, _account).ApplyTo(new ReplicaOptions()));

    private void LeaveRoom(MemoryPriority priority, long bytes) => _budget.ChargeState(_budget.Heap.CeilingOf(priority) - _budget.UsedBytes - bytes);

    private long CreateSession()
    {
        Assert.Equal(ErrorCode.Ok, Do(new() { CreateSession = new() { TtlUs = 60_000_000 } }));
        return _peer.Completed[0].Response.Result.SessionId;
    }

    private static string NameOf(int number) => $"{new string('n', 1000)}{number}";

    private static Command Acquire(long session, int number) => new() { SessionId = session, AcquireLock = new() { Name = NameOf(number) } };

    private static Command Put(string key, int bytes = 100_000) => new() { PutConfig = new() { Key = key, Value = ByteString.CopyFrom(new byte[bytes]) } };

    private static Command Step(AuditAction action, string key) =>
        new() { AuditAction = action, Transaction = new() { Then = { new ConfigOperation { Put = Put(key).PutConfig } } } };

    private ErrorCode Do(Command command)
    {
        _peer.Completed.Clear();
        _peer.Turn(machine => machine.Submit(MachineUnderTest.Ticket(command)));
        _peer.WriteAll();
        return Assert.Single(_peer.Completed).Response.Result.Error;
    }
}
