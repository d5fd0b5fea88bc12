using Coordinator.Simulation.Linearizability;

namespace Coordinator.Simulation.Running;

/// <summary>Checks a client history file for linearizability.</summary>
/// <remarks>
/// The exit code is 0 if the history is linearizable, 1 if it is not, 2 if the file cannot be read or parsed, and 3 if
/// the check is undecided.
/// </remarks>
internal static class HistoryFileCheckCommand
{
    /// <summary>Checks the history in a file, prints the result and returns the exit code.</summary>
    /// <param name="model">The model that the file must declare, or <see langword="null"/> to accept any model.</param>
    public static int Run(string path, string? model, TextWriter output, TextWriter errors)
    {
        try
        {
            using StreamReader reader = File.OpenText(path);
            LinearizabilityResult result = HistoryFile.Check(reader, model);
            foreach (KeyLinearizabilityResult partition in result.Partitions)
                output.WriteLine(partition.Verdict == LinearizabilityVerdict.Linearizable ? partition.Headline : partition.Report(int.MaxValue));
            output.WriteLine(
                $"{result.Verdict}: {result.Partitions.Count} keys, {result.Partitions.Sum(p => (long)p.Operations)} operations, {result.Steps} steps");
            return result.Verdict switch
            {
                LinearizabilityVerdict.Linearizable => 0,
                LinearizabilityVerdict.NotLinearizable => 1,
                _ => 3,
            };
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            errors.WriteLine($"{path}: {e.Message}");
            return 2;
        }
    }
}
