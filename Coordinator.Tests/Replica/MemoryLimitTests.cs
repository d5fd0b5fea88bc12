using Coordinator.Contracts;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Replica;

/// <summary>Tests a leader that has room for ten of the values that <see cref="Put"/> writes by default.</summary>
public sealed class MemoryLimitTests
{
    private readonly ProcessSettingsUsage _usage = new(2);
    private readonly MachineUnderTest _peer;

    public MemoryLimitTests()
    {
        _peer = new(new ConfState { Voters = [new(1)] }, new MemoryLimits(384 << 20, 1 << 20, _usage).ApplyTo(new ReplicaOptions()));
        _peer.Elect(voter: 0);
    }

    [Theory]
    [InlineData(192, 9)]
    [InlineData(384, 28)]
    public void The_limit_follows_from_the_heap(long heap, long limit) => Assert.Equal(limit, new MemoryLimits(heap << 20, 0, _usage).CurrentBytes >> 20);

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
    public void Exempt_commands_pass_in_a_process_that_another_group_has_filled()
    {
        Do(Put("a"));
        _usage.Update(1, new(500 << 20, 0));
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
    public void The_histories_of_all_groups_limit_large_writes()
    {
        _usage.Update(1, new(0, 80 << 20));

        Assert.Equal((ErrorCode.ConfigurationFull, ErrorCode.Ok), (Do(Put("a")), Do(Put("a", 1))));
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
