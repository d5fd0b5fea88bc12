using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Tests.Contracts;

/// <summary>Tests the limits of individual fields, at the limit and just beyond it.</summary>
public sealed class FieldLimitTests
{
    private static readonly long HoldMaxUs = (long)Limits.HoldMax.TotalMicroseconds;
    private static readonly long LockDelayMaxUs = (long)Limits.LockDelayMax.TotalMicroseconds;

    [Fact]
    public void A_client_can_send_a_MaxHold_of_zero() =>
        Assert.Null(CommandRules.CheckFromClient(Acquire(new AcquireLock { Name = "x", MaxHoldUs = 0 })));

    [Fact]
    public void MaxHold_must_not_exceed_one_day()
    {
        Expect(ErrorCode.Ok, Acquire(new AcquireLock { Name = "x", MaxHoldUs = HoldMaxUs }));
        Expect(ErrorCode.InvalidHoldTime, Acquire(new AcquireLock { Name = "x", MaxHoldUs = HoldMaxUs + 1 }));
        Expect(ErrorCode.InvalidHoldTime, Acquire(new AcquireLock { Name = "x", MaxHoldUs = -1 }));
    }

    [Fact]
    public void The_lock_delay_of_locks_and_leases_must_not_exceed_one_minute()
    {
        foreach ((long us, ErrorCode code) in new[]
            { (LockDelayMaxUs, ErrorCode.Ok), (LockDelayMaxUs + 1, ErrorCode.InvalidHoldTime), (-1, ErrorCode.InvalidHoldTime) })
        {
            Expect(code, Acquire(new AcquireLock { Name = "x", LockDelayUs = us }));
            Expect(code, new Command { AcquireLease = new AcquireLease { Name = "x", TtlUs = 1_000_000, LockDelayUs = us } });
        }
    }

    [Fact]
    public void A_minimum_hold_time_requires_an_exclusive_lock_and_must_not_exceed_one_day()
    {
        Expect(ErrorCode.Ok, Acquire(AtLeast(HoldMaxUs)));
        Expect(ErrorCode.InvalidHoldTime, Acquire(AtLeast(HoldMaxUs + 1)));
        Expect(ErrorCode.InvalidHoldTime, Acquire(AtLeast(-1)));
        AcquireLock several = AtLeast(1);
        several.Also.Add(new AlsoAcquire { Name = "y" });
        Expect(ErrorCode.Ok, Acquire(several));
        several.Also[0].Shared = true;
        Expect(ErrorCode.InvalidRequest, Acquire(several));
        foreach (Action<AcquireLock> change in (Action<AcquireLock>[])
            [lease => lease.Shared = true, lease => lease.Reentrant = true, lease => lease.Kept = true, lease => lease.Value = ""])
        {
            AcquireLock changed = AtLeast(1);
            change(changed);
            Expect(ErrorCode.InvalidRequest, Acquire(changed));
        }
        // A request with a minimum hold time carries a marker in its Value field. A server version that does not know
        // AtLeastUs sees only that marker and must reject the request.
        AcquireLock unknown = AtLeast(1);
        unknown.AtLeastUs = 0;
        Expect(ErrorCode.InvalidRequest, Acquire(unknown));

        static AcquireLock AtLeast(long us) => new() { Name = "x", AtLeastUs = us, Value = CommandRules.HeldAtLeastValue };
    }

    [Fact]
    public void A_membership_change_must_have_between_one_and_the_maximum_number_of_changes()
    {
        Expect(ErrorCode.Ok, Removing(CommandRules.PeerChangesMax));
        Expect(ErrorCode.InvalidRequest, Removing(CommandRules.PeerChangesMax + 1));
        Expect(ErrorCode.InvalidRequest, Removing(0));
    }

    [Theory]
    [InlineData(15, false)]
    [InlineData(16, true)]
    [InlineData(17, false)]
    [InlineData(0, false)]
    public void AddPeer_requires_a_16_byte_nonce(int bytes, bool valid) => Assert.Equal(
        valid,
        ClusterRules.Check(new ClusterRequest { AddPeer = new GrowGroup { Nonce = ByteString.CopyFrom(new byte[bytes]) } }) is null);

    private static Command Removing(int count) => new()
    {
        ChangePeers = new ChangePeers
        {
            Changes = { Enumerable.Range(1, count).Select(peer => new PeerChange { Remove = peer }) },
        },
    };

    private static Command Acquire(AcquireLock acquire) => new() { SessionId = 1, AcquireLock = acquire };

    private static void Expect(ErrorCode expected, Command command) =>
        Assert.Equal(expected, CommandRules.Check(command)?.Code ?? ErrorCode.Ok);
}
