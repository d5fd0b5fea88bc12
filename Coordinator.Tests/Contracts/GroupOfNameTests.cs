using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

public sealed class GroupOfNameTests
{
    /// <summary>
    /// The expected values were computed independently of the code. If the mapping changed, requests for existing locks
    /// and keys would go to a group that does not store them.
    /// </summary>
    [Theory]
    [InlineData("a", 315)]
    [InlineData("foobar", 275)]
    [InlineData("orders", 617)]
    [InlineData("orders/eu/1", 617)]
    [InlineData("billing/x", 627)]
    [InlineData("日本/大阪", 659)]
    public void The_mapping_from_resource_names_to_groups_never_changes(string name, int group) => Assert.Equal(group, GroupOfName.Of(name, 1000));

    [Fact]
    public void Resource_names_are_spread_evenly_across_groups()
    {
        int[] counts = new int[16];
        for (int i = 0; i < 16_000; i++)
            counts[GroupOfName.Of($"tenant-{i}/lock", 16)]++;
        Assert.All(counts, count => Assert.InRange(count, 850, 1150));
    }

    [Fact]
    public void A_prefix_without_a_complete_namespace_spans_several_groups()
    {
        Assert.Null(GroupOfName.OfPrefix("", 2));
        Assert.Null(GroupOfName.OfPrefix("orders", 2));
        Assert.Equal(GroupOfName.Of("orders", 2), GroupOfName.OfPrefix("orders/", 2));
        Assert.Equal(0, GroupOfName.OfPrefix("", 1));
    }

    [Fact]
    public void A_name_of_the_maximum_length_maps_to_a_group() => Assert.InRange(GroupOfName.Of(new string('é', Limits.NameBytesMax / 2), 7), 0, 6);
}
