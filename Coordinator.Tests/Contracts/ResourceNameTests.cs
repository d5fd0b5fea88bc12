using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

public sealed class ResourceNameTests
{
    [Theory]
    [InlineData("orders/42")]
    [InlineData("a")]
    [InlineData("ключ/..hidden/x.")]
    [InlineData("emoji/😀")]
    public void A_plain_name_is_valid(string name) => Assert.Null(ResourceName.Problem(name));

    [Theory]
    [InlineData("")]
    [InlineData(null)]
    [InlineData("/a")]
    [InlineData("a/")]
    [InlineData("a//b")]
    [InlineData("a/../b")]
    [InlineData(".")]
    [InlineData("a/.")]
    [InlineData("a\0b")]
    [InlineData("a\nb")]
    [InlineData("a\u0085b")]
    [InlineData("a\uFFFDb")]
    public void An_invalid_name_is_rejected_with_a_reason(string? name) =>
        Assert.NotNull(ResourceName.Problem(name));

    [Fact]
    public void A_Latin_1_character_is_rejected_only_if_it_is_a_control_character() => Assert.All(
        Enumerable.Range(0, 256).Select(code => (char)code),
        character => Assert.Equal(char.IsControl(character), ResourceName.Problem($"orders/a{character}b/of-a-customer") is not null));

    [Fact]
    public void An_unpaired_surrogate_is_rejected() => Assert.NotNull(ResourceName.Problem("a" + '\ud800'));

    [Fact]
    public void A_name_at_the_byte_limit_is_valid_and_a_longer_name_is_not()
    {
        string half = new('é', Limits.NameBytesMax / 2);
        Assert.Null(ResourceName.Problem(half));
        Assert.NotNull(ResourceName.Problem(half + "a"));
    }
}
