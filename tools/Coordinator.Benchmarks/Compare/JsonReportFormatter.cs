using System.Text.Json;
using System.Text.Json.Serialization;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Formats the results as JSON, with one element per benchmark, worker count and host.</summary>
internal static class JsonReportFormatter
{
    private static readonly JsonSerializerOptions Options = new(JsonSerializerDefaults.Web)
    {
        WriteIndented = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    public static string Of(IEnumerable<BenchmarkCaseResult> results) => JsonSerializer.Serialize(
        results.Select(result => new
        {
            Row = result.Row.Name,
            result.Row.Workers,
            result.Host,
            result.Coordinator,
            result.Etcd,
            result.Postgres,
            result.Ratio,
            result.Ratios,
            result.Rivals,
        }),
        Options);
}
