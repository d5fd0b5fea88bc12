using System.Runtime.ExceptionServices;
using Coordinator.Simulation.Linearizability;

namespace Coordinator.Benchmarks.Matrix.Load;

internal static class HistoryAssert
{
    /// <summary>
    /// Asserts that the history is proven linearizable. If the assertion fails, the history is written to a file that
    /// you can pass to <c>Coordinator.Simulation --check</c>.
    /// </summary>
    public static LinearizabilityResult IsLinearizable<TInput, TOutput, TState>(
        SequentialModel<TInput, TOutput, TState> model, OperationRecorder<TInput, TOutput> recorder)
        where TInput : class
        where TOutput : class
    {
        IReadOnlyList<HistoryEvent<TInput, TOutput>> history = recorder.History();
        LinearizabilityResult result = LinearizabilityChecker.Check(model, history);
        if (result.Verdict == LinearizabilityVerdict.Linearizable)
            return result;
        string folder = Directory.CreateDirectory(Path.Combine(AppContext.BaseDirectory, "histories")).FullName;
        string path = Path.Combine(folder, $"{model.Name}-{Guid.NewGuid():N}.jsonl");
        using (StreamWriter writer = File.CreateText(path))
            HistoryFile.Write(writer, model, history);
        string report = $"{result}\ndotnet run -c Release --project tools/Coordinator.Simulation -- --check {path}";
        throw result.Verdict == LinearizabilityVerdict.NotLinearizable ? new SafetyViolationException(report) : new InvalidOperationException(report);
    }

    /// <summary>Runs all checks, so that an undecided history cannot hide a violation in another history.</summary>
    public static LinearizabilityResult[] All(params Func<LinearizabilityResult>[] checks)
    {
        List<LinearizabilityResult> results = [];
        InvalidOperationException? undecided = null;
        foreach (Func<LinearizabilityResult> check in checks)
        {
            try
            {
                results.Add(check());
            }
            catch (InvalidOperationException e)
            {
                undecided ??= e;
            }
        }
        if (undecided is not null)
            ExceptionDispatchInfo.Throw(undecided);
        return [.. results];
    }
}
