using System.Runtime.CompilerServices;
using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>
/// Provides seeds for randomized tests. The seeds are fixed, unless <c>COORDINATOR_SEED_SET</c> replaces every fourth
/// seed with a new one. A failure prints the command that replays its seed.
/// </summary>
internal static class TestSeeds
{
    private const string Variable = "COORDINATOR_SEED";
    private const int SetSize = 10_000;

    // The default set is high enough for the simulator's workloads that begin at seed 1,000,000.
    private static readonly int Set = TestRunSize.Of("COORDINATOR_SEED_SET", everyday: 814) % SetSize;

    /// <summary>
    /// Whether the full set of seeds runs, as opposed to a single replayed seed. Assertions about coverage across all
    /// seeds apply only to the full set.
    /// </summary>
    public static bool AreAll => TestRunSize.Find(Variable) is null;

    /// <summary>Returns seeds of the selected set.</summary>
    public static IEnumerable<int> FromSet(int first, int count) => Enumerable.Range((Set * SetSize) + first, count);

    /// <summary>Runs a test for each seed.</summary>
    /// <exception cref="XunitException">A seed failed. The inner exception is the original failure.</exception>
    public static void Run(
        int first, int count, Action<int> test, [CallerFilePath] string file = "")
    {
        foreach (int seed in Select(first, count))
        {
            try
            {
                test(seed);
            }
            catch (Exception failed)
            {
                throw WithReplayCommand(failed, seed, file);
            }
        }
    }

    /// <inheritdoc cref="Run"/>
    public static async Task RunAsync(int first, int count, Func<int, Task> test, [CallerFilePath] string file = "")
    {
        foreach (int seed in Select(first, count))
        {
            try
            {
                await test(seed);
            }
            catch (Exception failed)
            {
                throw WithReplayCommand(failed, seed, file);
            }
        }
    }

    private static IEnumerable<int> Select(int first, int count) => TestRunSize.Find(Variable) is { } only
        ? [only]
        : Enumerable.Range(first, count).Select(seed => seed % 4 == 0 ? FromSet(seed, 1).Single() : seed);

    private static XunitException WithReplayCommand(Exception failed, int seed, string file)
    {
        string name = Path.GetFileNameWithoutExtension(file);
        return new($"Seed {seed}: {failed.Message}\nReplay: {Variable}={seed} dotnet test Coordinator.Tests --filter FullyQualifiedName~{name}", failed);
    }
}
