using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Grains.Storage;
using Xunit.Abstractions;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Tests that fail on purpose, so that <see cref="RetryRuleTests"/> can classify a real result file. The test runner
/// omits them unless <see cref="Variable"/> is set. Each name starts with the expected classification.
/// </summary>
public sealed class FailureSamples(ITestOutputHelper output)
{
    internal const string Variable = "COORDINATOR_FAILURE_SAMPLES";

    private static readonly Dictionary<string, Func<ITestOutputHelper, Task>> Samples = new()
    {
        ["timeout of a task"] = _ => new TaskCompletionSource().Task.WaitAsync(TimeSpan.Zero),
        ["timeout of a condition"] = _ => throw Xunit.Sdk.FailException.ForFailure("Timed out waiting for this condition: a leader is elected"),
        ["timeout of the test's token"] = async _ => await Task.Delay(Timeout.Infinite, new CancellationToken(canceled: true)),
        ["timeout of a lock request"] = _ => throw new LockNotAcquiredException("orders", "Lock 'orders' was not acquired."),
        ["timeout of an HTTP request"] = _ => throw new TaskCanceledException("HttpClient.Timeout", new TimeoutException("Canceled.", new IOException())),
        ["timeout of two tasks"] = _ => throw new AggregateException(new TimeoutException(), new TimeoutException()),
        ["timeout with a logged outage"] = log => TimeOutAfter(log, "Npgsql.NpgsqlException (0x80004005): Failed to connect"),
        ["stall beyond the margin"] = _ => LoseLockInStallAsync(),
        ["final lost lock"] = _ => LoseLockAsync(() => Task.CompletedTask),
        ["final lost lock behind a timeout"] = _ => LoseLockAsync(() => throw new TimeoutException()),
        ["final lost lock of a handle"] = _ => throw new LockLostException("The lock was lost.", new TimeoutException()),
        ["final unknown outcome"] = _ => throw new CoordinatorOutcomeUnknownException("The session has ended."),
        ["final damage"] = _ => throw new CorruptRowException("table log"),
        ["final disposed object"] = _ => throw new ObjectDisposedException("client"),
        ["final modified collection"] = _ => throw new InvalidOperationException("Collection was modified."),
        ["final assertion"] = _ => throw Record.Exception(() => Assert.Equal("kept", "lost")),
        ["final assertion that quotes a timeout"] = _ => throw Record.Exception(() => Assert.Fail("Tokens fell.\nSystem.TimeoutException : Late.")),
        ["final wrong exception"] = _ => Assert.ThrowsAsync<IOException>(() => throw new TimeoutException()),
        ["final cancellation by the product"] = _ => CancelInProductAsync(),
        ["final damage inside a timeout"] = _ => throw new TimeoutException("Late.", new CorruptRowException("table log")),
        ["final failure around a timeout"] = _ => throw new IOException("Failed.", new TimeoutException()),
        ["final assertion and a timeout"] = _ => throw new AggregateException(new TimeoutException(), Record.Exception(() => Assert.Fail("Two holders."))),
        ["final bug and a stall"] = _ => throw new AggregateException(new MachineStallException("Stalled."), new ObjectDisposedException("client")),
        ["final crash quoted by a timeout"] = _ => throw new TimeoutException("The server wrote:\nUnhandled exception. System.IO.IOException: Bug."),
        ["final bug logged before a timeout"] = log => TimeOutAfter(log, "System.InvalidOperationException: Collection was modified."),
        ["final damage logged before a timeout"] = log => TimeOutAfter(log, "Store 0/1 is Quarantined: table log"),
    };

    public static TheoryData<string> Names => [.. Samples.Keys];

    internal static IEnumerable<string> AllNames => Samples.Keys;

    internal static bool AreRequested => Environment.GetEnvironmentVariable(Variable) is not null;

    [Theory]
    [MemberData(nameof(Names))]
    public Task Fails(string name) => Samples[name](output);

    private static Task TimeOutAfter(ITestOutputHelper log, string line)
    {
        log.WriteLine(line);
        throw new TimeoutException();
    }

    private static async Task LoseLockAsync(Func<Task> steps)
    {
        using HealthyHolderAssert holders = new(TimeSpan.FromHours(1));
        await holders.KeptDuringAsync(() => false, steps);
    }

    private static async Task LoseLockInStallAsync()
    {
        using HealthyHolderAssert holders = new(TimeSpan.FromSeconds(1), interruption: TimeSpan.Zero);
        using Process stall = Process.Start("sh", ["-c", $"kill -STOP {Environment.ProcessId}; sleep 1; kill -CONT {Environment.ProcessId}"]);
        await stall.WaitForExitAsync();
        holders.Kept(isKept: false);
    }

    private static async Task CancelInProductAsync()
    {
        await using CoordinatorClient client = new($"http://127.0.0.1:{FreePort.Find()}");
        await client.Locks.AcquireAsync("orders", Timeout.InfiniteTimeSpan, new CancellationToken(canceled: true));
    }
}
