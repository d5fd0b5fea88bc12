namespace Coordinator.Tests.Storage.Equivalence;

/// <summary>
/// Runs one script step by step on the simulated database and on PostgreSQL, and compares the results.
/// </summary>
internal static class StorageScript
{
    private const int MaxSteps = 15;

    /// <summary>Runs the script.</summary>
    /// <returns>Null if the storages agree, otherwise the script up to the first difference and both results.</returns>
    public static async Task<string?> DifferenceAsync(
        ScriptGenerator script, IScriptedStorage model, IScriptedStorage real, Action<ScriptStep> ran)
    {
        var log = new List<string>();
        foreach (ScriptStep step in Enumerable.Range(0, MaxSteps).Select(_ => script.Next()).Concat(script.End()))
        {
            log.Add($"{step}");
            StepResult expected = await model.RunAsync(step);
            StepResult actual = await real.RunAsync(step);
            log.Add($"    {actual.Text}");
            if (expected.Text != actual.Text)
                return Reported(log, expected.Text, actual.Text);
            ran(step);
            script.Learn(step, actual);
            if (script.IsDown)
                continue;
            IReadOnlyList<string> modelled = await model.ReadAllAsync();
            IReadOnlyList<string> stored = await real.ReadAllAsync();
            if (!modelled.SequenceEqual(stored))
                return Reported(log, string.Join("\n  ", modelled.Except(stored)), string.Join("\n  ", stored.Except(modelled)));
        }
        return null;
    }

    private static string Reported(List<string> log, string model, string real) =>
        $"{string.Join('\n', log)}\nOnly in the model:\n  {model}\nOnly in PostgreSQL:\n  {real}";
}
