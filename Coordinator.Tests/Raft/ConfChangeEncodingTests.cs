using Coordinator.Raft;

namespace Coordinator.Tests.Raft;

public sealed class ConfChangeEncodingTests
{
    [Fact]
    public void An_empty_change_round_trips_as_zero_bytes()
    {
        Assert.True(new ConfChangeV2().Encode().IsEmpty);
        Assert.True(ConfChangeV2.Decode(default).LeavesJoint);
    }

    [Theory]
    [InlineData(ConfChangeTransition.Auto)]
    [InlineData(ConfChangeTransition.JointImplicit)]
    [InlineData(ConfChangeTransition.JointExplicit)]
    public void A_change_round_trips_through_its_encoding(ConfChangeTransition transition)
    {
        ConfChangeV2 change = new()
        {
            Transition = transition,
            Changes =
            [
                new(ConfChangeType.AddNode, new PeerId(1)),
                new(ConfChangeType.RemoveNode, new PeerId(long.MaxValue - 2)),
                new(ConfChangeType.UpdateNode, new PeerId(3)),
                new(ConfChangeType.AddLearnerNode, new PeerId(4)),
            ],
            Context = new byte[] { 1, 2, 3 },
        };

        ConfChangeV2 decoded = ConfChangeV2.Decode(change.Encode());

        Assert.Equal(transition, decoded.Transition);
        Assert.Equal(change.Changes, decoded.Changes);
        Assert.Equal(change.Context.ToArray(), decoded.Context.ToArray());
    }

    [Fact]
    public void A_change_with_only_a_context_keeps_the_context()
    {
        ConfChangeV2 decoded = ConfChangeV2.Decode(new ConfChangeV2 { Context = new byte[] { 7 } }.Encode());

        Assert.Equal([7], decoded.Context.ToArray());
        Assert.True(decoded.LeavesJoint);
    }

    [Fact]
    public void A_single_change_round_trips_through_its_encoding()
    {
        ConfChange change = new(ConfChangeType.RemoveNode, new PeerId(3), new byte[] { 9 });

        ConfChange decoded = ConfChange.Decode(change.Encode());

        Assert.Equal((change.Type, change.Peer), (decoded.Type, decoded.Peer));
        Assert.Equal([9], decoded.Context.ToArray());
    }

    [Fact]
    public void Every_truncated_or_invalid_encoding_is_rejected()
    {
        byte[] bytes = new ConfChangeV2 { Changes = [new(ConfChangeType.AddNode, new PeerId(5))] }.Encode().ToArray();
        for (int length = 1; length < bytes.Length; length++)
        {
            byte[] cut = bytes[..length];
            Assert.Throws<FormatException>(() => ConfChangeV2.Decode(cut));
        }

        foreach ((int at, byte value) in (ReadOnlySpan<(int, byte)>)[(0, 2), (1, 3), (2, 2), (4, 4)])
        {
            byte[] changed = [.. bytes];
            changed[at] = value;
            Assert.Throws<FormatException>(() => ConfChangeV2.Decode(changed));
        }
    }
}
