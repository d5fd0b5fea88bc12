using System.Diagnostics;
using System.Diagnostics.Metrics;
using Coordinator.Contracts;
using Coordinator.Grains;

namespace Coordinator.Silo.Telemetry;

/// <summary>How long clients' requests take in this silo, another one that it asks included.</summary>
internal static class RequestMetrics
{
    private static readonly Meter Meter = new(PeerMetrics.MeterName);

    private static readonly Histogram<double> Duration = Meter.CreateHistogram(
        "coordinator.request.duration", "s", "From a client's request to its answer; an acquire's wait for the lock is part of it.",
        null, PeerMetrics.Latency);

    private static readonly Counter<long> QuotaRefusals = Meter.CreateCounter<long>(
        "coordinator.quota.refusals", "{refusal}", "Requests that were refused because they would have exceeded a quota.");

    /// <param name="quota">What it is of: one of a few words, and nobody's name.</param>
    public static void RefusedByQuota(string quota) =>
        QuotaRefusals.Add(1, new KeyValuePair<string, object?>("coordinator.quota", quota));

    /// <returns>The present moment; 0: nobody wants to know.</returns>
    public static long Begin() => PeerMetrics.Now(Duration.Enabled);

    /// <param name="begunAt">From <see cref="Begin"/>, before the request was asked.</param>
    public static Task<TAnswer> MeasureAsync<TOperation, TAnswer>(
        long begunAt, TOperation operation, Task<TAnswer> answer, Func<TAnswer, ErrorCode> errorOf)
        where TOperation : struct, Enum =>
        begunAt == 0 ? answer : RecordAsync(begunAt, operation, answer, errorOf);

    private static async Task<TAnswer> RecordAsync<TOperation, TAnswer>(
        long begunAt, TOperation operation, Task<TAnswer> answer, Func<TAnswer, ErrorCode> errorOf)
        where TOperation : struct, Enum
    {
        TAnswer answered = await answer;
        TagList tags = new() { { "coordinator.operation", Enum.GetName(operation) } };
        if (errorOf(answered) is var error && error != ErrorCode.Ok)
            tags.Add("error.type", Enum.GetName(error));
        Duration.Record(Stopwatch.GetElapsedTime(begunAt).TotalSeconds, tags);
        return answered;
    }
}
