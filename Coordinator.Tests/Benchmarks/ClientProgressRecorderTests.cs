using Coordinator.Benchmarks.Matrix;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Benchmarks;

public sealed class ClientProgressRecorderTests
{
    [Theory]
    [InlineData("abababab", 1, 2)]
    [InlineData("ab---abb", 4, 5)]
    [InlineData("abaaaaaa", 1, 6)]
    [InlineData("ccccccab", 7, 8)]
    [InlineData("--------", 8, 8)]
    public void Gaps_include_the_time_before_the_first_write_and_after_the_last(string writerOfEachSecond, double ofAll, double ofAny)
    {
        FakeTimeProvider time = new();
        ClientProgressRecorder timeline = new(time);
        foreach (char writer in writerOfEachSecond)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            timeline.TryRecord(writer, ClientProgressRecorder.LineOf(ClientProbeEventKind.Wrote));
            timeline.TryRecord('a', ClientProgressRecorder.LineOf(ClientProbeEventKind.Read));
        }

        Assert.Equal(ofAll, timeline.LongestGap("ab", ClientProbeEventKind.Wrote, from: 0));
        Assert.Equal(ofAny, timeline.LongestGapOfAny("ab", ClientProbeEventKind.Wrote, from: 0));
    }
}
