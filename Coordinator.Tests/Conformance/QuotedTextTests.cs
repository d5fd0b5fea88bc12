using System.Text;
using Coordinator.Raft;

namespace Coordinator.Tests.Conformance;

public sealed class QuotedTextTests
{
    [Theory]
    [InlineData("data1", "\"data1\"")]
    [InlineData("say \"x\\y\"", "\"say \\\"x\\\\y\\\"\"")]
    [InlineData("a\n\t\0b\u007f", "\"a\\n\\t\\x00b\\x7f\"")]
    [InlineData("ü\u00a0\ufeff🚲\ue000", "\"ü\\u00a0\\ufeff🚲\\ue000\"")]
    public void Entry_data_is_quoted_as_in_the_etcd_transcripts(string data, string printed) =>
        Assert.EndsWith($"EntryNormal {printed}", TranscriptText.Of(
            new Entry { Term = new Term(1), Index = 2, Data = Encoding.UTF8.GetBytes(data) }), StringComparison.Ordinal);

    [Fact]
    public void Invalid_UTF8_bytes_are_escaped_individually() =>
        Assert.Equal("\"a\\xff\\xe2\\x82b\"", QuotedText.Of([(byte)'a', 0xFF, 0xE2, 0x82, (byte)'b']));
}
