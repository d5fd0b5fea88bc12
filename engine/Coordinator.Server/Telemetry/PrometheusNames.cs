using System.Diagnostics.Metrics;
using System.Text;

namespace Coordinator.Silo.Telemetry;

/// <summary>
/// What an instrument is called in Prometheus: as OpenTelemetry translates names there, so that what comes over OTLP has the same.
/// </summary>
internal static class PrometheusNames
{
    public static string Of(Instrument instrument)
    {
        StringBuilder name = new(Plain(instrument.Name));
        if (SuffixOf(instrument) is { Length: > 0 } unit && !name.ToString().EndsWith(unit, StringComparison.Ordinal))
            name.Append(unit);
        if (IsCounter(instrument))
            name.Append("_total");
        return name.ToString();
    }

    /// <summary>A counter only ever grows; all else that is no histogram is a gauge.</summary>
    public static bool IsCounter(Instrument instrument) => IsOf(instrument, typeof(Counter<>)) || IsOf(instrument, typeof(ObservableCounter<>));

    public static bool IsOf(Instrument instrument, Type kind) => instrument.GetType().GetGenericTypeDefinition() == kind;

    /// <summary>Of a metric or a label. OpenTelemetry's names have no other signs.</summary>
    public static string Plain(string name) => name.Replace('.', '_').Replace('-', '_').Replace('/', '_');

    // What is in braces only says what is counted.
    private static string SuffixOf(Instrument instrument) => instrument.Unit switch
    {
        null or "" => "",
        "s" => "_seconds",
        "ms" => "_milliseconds",
        "By" => "_bytes",
        "1" => IsCounter(instrument) ? "" : "_ratio",
        "%" => "_percent",
        ['{', ..] => "",
        var other => $"_{Plain(other)}",
    };
}
