using Coordinator.Simulation.Linearizability;
using Coordinator.Tests.Conformance;
using Xunit.Abstractions;

namespace Coordinator.Tests.Linearizability;

/// <summary>
/// Tests the linearizability checker against the histories that the Porcupine project publishes. The correct verdict
/// for each history is known.
/// </summary>
public sealed class PorcupineConformanceTests(ITestOutputHelper output)
{
    private const string Folder = "porcupine";
    private const int MinEtcdHistories = 62;
    private const int MinKeyValueHistories = 4;

    public static TheoryData<string, string> Verdicts()
    {
        TheoryData<string, string> verdicts = [];
        foreach (string[] columns in VerdictLines())
            verdicts.Add(columns[0], columns[1]);
        return verdicts;
    }

    [ConformanceTheory(Folder)]
    [MemberData(nameof(Verdicts))]
    public void The_checker_returns_the_expected_verdict_for_a_Porcupine_history(string history, string verdict)
    {
        LinearizabilityResult result = Check(history);
        output.WriteLine(result.ToString());
        Assert.Equal(verdict, Word(result.Verdict));
    }

    [ConformanceFact(Folder)]
    public void The_checker_reproduces_the_verdicts_of_the_complete_set_of_Porcupine_histories()
    {
        List<string[]> verdicts = VerdictLines();
        string[] files = Directory.GetFiles(ConformanceFolder.Of(Folder), "*.*", SearchOption.AllDirectories)
            .Select(f => Path.GetRelativePath(ConformanceFolder.Of(Folder), f).Replace('\\', '/'))
            .Where(f => f.Contains('/', StringComparison.Ordinal)).Order(StringComparer.Ordinal).ToArray();
        Assert.Equal(files, verdicts.Select(v => v[0]).Order(StringComparer.Ordinal));

        List<string> reproduced = verdicts.Where(v => Word(Check(v[0]).Verdict) == v[1]).Select(v => v[0]).ToList();
        int etcd = reproduced.Count(r => r.StartsWith("etcd/", StringComparison.Ordinal));
        int keyValue = reproduced.Count(r => r.StartsWith("kv/", StringComparison.Ordinal));
        output.WriteLine($"Verdicts reproduced: {etcd} etcd, {keyValue} kv, of {verdicts.Count}.");
        Assert.Equal(verdicts.Count, reproduced.Count);
        Assert.True(etcd >= MinEtcdHistories, $"{etcd} etcd histories, fewer than {MinEtcdHistories}");
        Assert.True(keyValue >= MinKeyValueHistories, $"{keyValue} kv histories, fewer than {MinKeyValueHistories}");
    }

    private static LinearizabilityResult Check(string history)
    {
        string path = Path.Combine(ConformanceFolder.Of(Folder), history);
        return history.Split('/')[0] switch
        {
            "etcd" => LinearizabilityChecker.Check(new RegisterSequentialModel(), PorcupineHistories.ReadEtcd(path)),
            "kv" => LinearizabilityChecker.Check(new KeyValueSequentialModel(), PorcupineHistories.ReadKeyValue(path)),
            string kind => throw new FormatException($"No model for histories of kind \"{kind}\": {history}"),
        };
    }

    private static List<string[]> VerdictLines() =>
        File.ReadLines(Path.Combine(ConformanceFolder.Of(Folder), "verdicts.tsv"))
            .Where(line => line.Length > 0).Select(line => line.Split('\t')).ToList();

    private static string Word(LinearizabilityVerdict verdict) => verdict switch
    {
        LinearizabilityVerdict.Linearizable => "linearizable",
        LinearizabilityVerdict.NotLinearizable => "not-linearizable",
        _ => "undecided",
    };
}
