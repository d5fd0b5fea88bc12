using System.Diagnostics;
using System.Text;
using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Hosting;

/// <summary>Describes a failure of background work in one line of the size that the cluster stores for a run.</summary>
internal static class FailureSummaryFormatter
{
    private const int MaxWrappers = 3;
    private const string Arrow = " ---> ";

    /// <summary>Returns the exception chain and the trace ID. Outer messages are shortened first.</summary>
    public static string Of(Exception fault, Activity? span = null)
    {
        // The exception that names a blocking former holder explains more than its own cause does.
        Exception? block = FormerHolderErrorMarker.Find(fault);
        Exception cause = block ?? fault;
        List<Exception> wrappers = [];
        for (; block is null && cause.InnerException is { } inner; cause = inner)
        {
            if (wrappers.Count < MaxWrappers)
                wrappers.Add(cause);
        }
        string trace = span is { IdFormat: ActivityIdFormat.W3C } ? $" (trace {span.TraceId})" : "";
        string root = $"{cause.GetType().Name}: {cause.Message}";
        int maxBytes = JobRules.MessageBytesMax - trace.Length;
        int spare = maxBytes - Encoding.UTF8.GetByteCount(root) - wrappers.Sum(wrapper => wrapper.GetType().Name.Length + Arrow.Length);
        IEnumerable<string> outer = wrappers.Select(wrapper => wrapper.GetType().Name + Shorten($": {wrapper.Message}", spare / wrappers.Count));
        return Shorten(string.Join(Arrow, outer.Append(root)), maxBytes) + trace;
    }

    /// <summary>Replaces control characters and truncates a message to a size in UTF-8.</summary>
    public static string Shorten(string text, int maxBytes = JobRules.MessageBytesMax)
    {
        StringBuilder kept = new();
        foreach (Rune rune in text.EnumerateRunes())
        {
            Rune shown = Rune.IsControl(rune) || rune == Rune.ReplacementChar ? new Rune(' ') : rune;
            maxBytes -= shown.Utf8SequenceLength;
            if (maxBytes < 0)
                break;
            kept.Append(shown);
        }
        return kept.ToString();
    }
}
