namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// One row of the failure matrix. Times are in seconds, and null means that a value was not measured.
/// </summary>
internal sealed class FailureTrialResult(string deployment, string scenario)
{
    public static readonly string Header =
        Row("deployment", "scenario", "victim", "safe", "recovered", "outage", "down", "writes", "reads", "repair", "locks lost", "exits", "cause named");

    private static ReadOnlySpan<int> Widths => [16, 18, 8, 4, 9, 6, 5, 6, 5, 6, 10, 5, 0];

    public string Victim { get; set; } = "-";

    public bool? IsSafe { get; set; }

    /// <summary>Whether every healthy client was served while the failure lasted.</summary>
    public bool? Recovered { get; set; }

    /// <summary>Whether the trial ran to its end and left the cluster healthy.</summary>
    public bool IsComplete { get; set; }

    /// <summary>The duration of the <see cref="DatabaseOutage"/>.</summary>
    public double? Outage { get; set; }

    /// <summary>The longest time in which no healthy client could write.</summary>
    public double? Down { get; set; }

    /// <summary>The longest time in which one healthy client could not write.</summary>
    public double? Writes { get; set; }

    /// <summary>The longest time in which one healthy client could not read or received no watch event.</summary>
    public double? Reads { get; set; }

    /// <summary>The longest time after the repair in which one healthy client could not write.</summary>
    public double? AfterRepair { get; set; }

    public int? LocksLost { get; set; }

    /// <summary>Whether a lock was lost although the failure left enough time to renew its session.</summary>
    public bool HasUnexplainedLoss { get; set; }

    public int Exits { get; set; }

    public bool? NamesCause { get; set; }

    public List<string> Notes { get; } = [];

    public bool Passed => IsComplete && IsSafe != false && Recovered == true && Exits == 0;

    public override string ToString() =>
        Row(deployment, scenario, Victim, IsSafe, Recovered, Outage, Down, Writes, Reads, AfterRepair, LocksLost, Exits, NamesCause)
        + string.Concat(Notes.Select(note => $"\n    {note}"));

    private static string Row(params object?[] cells) => string.Join("  ", cells.Select((cell, column) => (cell switch
    {
        null => "-",
        bool flag => flag ? "yes" : "NO",
        double seconds => $"{seconds:F1}",
        _ => $"{cell}",
    }).PadRight(Widths[column])));
}
