using System.Runtime.CompilerServices;
using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>
/// Provides seeds for randomized tests. Most seeds are fixed, but every fourth seed changes daily, so that new cases
/// are tested even if the code does not change. A failure prints the command that replays its seed.
/// </summary>
internal static class TestSeeds
{
    private const string Variable = "COORDINATOR_SEED";
    private const int PerDay = 10_000;

    private static readonly int Today = (int)(DateTime.UtcNow - DateTime.UnixEpoch).TotalDays % PerDay;

    /// <summary>
    /// Whether the full set of seeds runs, as opposed to a single replayed seed. Assertions about coverage across all
    /// seeds apply only to the full set.
    /// </summary>
    public static bool AreAll => RunSize.Find(Variable) is null;

    /// <summary>Returns seeds that change daily.</summary>
    public static IEnumerable<int> OfToday(int first, int count) => Enumerable.Range((Today * PerDay) + first, count);

    /// <summary>Returns today's share of some cases, so that each case runs once in the given number of days.</summary>
    public static IEnumerable<T> ShareOfToday<T>(IEnumerable<T> cases, int days) => cases.Where((_, i) => i % days == Today % days);

    /// <summary>Runs a test for each seed.</summary>
    /// <exception cref="XunitException">A seed failed. The inner exception is the original failure.</exception>
    public static void Run(
        int first, int count, Action<int> test, [CallerFilePath] string file = "")
    {
        IEnumerable<int> seeds = RunSize.Find(Variable) is { } only ? [only]
            : Enumerable.Range(first, count).Select(seed => seed % 4 == 0 ? OfToday(seed, 1).Single() : seed);
        foreach (int seed in seeds)
        {
            try
            {
                test(seed);
            }
            catch (Exception failed)
            {
                string name = Path.GetFileNameWithoutExtension(file);
                throw new XunitException(
                    $"Seed {seed}: {failed.Message}\nReplay: {Variable}={seed} dotnet test Coordinator.Tests --filter FullyQualifiedName~{name}", failed);
            }
        }
    }
}
