using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class StateHashTests
{
    [Theory]
    [InlineData("")]
    [InlineData("a", 0x61UL)]
    [InlineData("abc", 0x0061_0062_0063UL)]
    [InlineData("abcd", 0x0061_0062_0063_0064UL)]
    [InlineData("abcde", 0x0061_0062_0063_0064UL, 0x0062_0063_0064_0065UL)]
    [InlineData("abcd\uFFFDfg", 0x0061_0062_0063_0064UL, 0x0064_FFFD_0066_0067UL)]
    [InlineData("abcd\uFFFDfgh", 0x0061_0062_0063_0064UL, 0xFFFD_0066_0067_0068UL)]
    public void A_text_is_hashed_as_the_same_words_as_in_every_release(string text, params ulong[] words)
    {
        StateHash expected = new(1), actual = new(1);
        foreach (ulong word in words.Prepend((ulong)text.Length))
            expected.Add(word);

        actual.Add(text);

        Assert.Equal(expected.Value, actual.Value);
    }
}
