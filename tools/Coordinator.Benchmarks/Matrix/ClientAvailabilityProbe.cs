using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// Writes, reads, watches and holds a lock independently of each other, and reports every success and every lost lock.
/// A write or read succeeds when it has succeeded in all groups.
/// </summary>
/// <param name="output">Receives the lines for <see cref="ClientProgressRecorder"/>, and error messages.</param>
internal sealed class ClientAvailabilityProbe(CoordinatorClient client, int groups, Action<string> output)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly string[] _keys = [.. Enumerable.Range(0, groups).Select(group => $"{PrefixIn(group, groups)}{Guid.NewGuid():N}")];
    private long _acknowledged;

    public Task RunAsync(CancellationToken cancellationToken) => Task.WhenAll(
    [
        RepeatAsync(WriteAsync, cancellationToken), RepeatAsync(ReadAsync, cancellationToken), RepeatAsync(WatchAsync, cancellationToken),
        .. _keys.Select(key => RepeatAsync(token => HoldAsync(key, token), cancellationToken)),
    ]);

    private static string PrefixIn(int group, int groups) =>
        Enumerable.Range(0, int.MaxValue).Select(number => $"probe{number}/").First(prefix => Contracts.GroupOfName.Of(prefix, groups) == group);

    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        await Task.WhenAll(_keys.Select(key => client.Configuration.PutAsync(key, "", cancellationToken: cancellationToken)));
        Interlocked.Increment(ref _acknowledged);
        Report(ClientProbeEventKind.Wrote);
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        long acknowledged = Interlocked.Read(ref _acknowledged);
        ConfigEntry?[] entries = await Task.WhenAll(_keys.Select(key => client.Configuration.GetAsync(key, cancellationToken: cancellationToken)));
        Report(entries.All(entry => (entry?.Version ?? 0) >= acknowledged) ? ClientProbeEventKind.Read : ClientProbeEventKind.ReadStaleValue);
    }

    private async Task WatchAsync(CancellationToken cancellationToken)
    {
        await foreach (ConfigUpdate _ in client.Configuration.WatchPrefixAsync(PrefixIn(0, groups), new WatchOptions(), cancellationToken))
            Report(ClientProbeEventKind.Watched);
    }

    private async Task HoldAsync(string prefix, CancellationToken cancellationToken)
    {
        // A lost lock stays held until its session expires, so each attempt uses a new name.
        await using LockHandle held = await client.Locks.AcquireAsync($"{prefix}/{Guid.NewGuid():N}", TimeSpan.FromSeconds(10), cancellationToken);
        while (!held.LostToken.IsCancellationRequested)
        {
            Report(ClientProbeEventKind.HoldsLock);
            await Task.Delay(Interval, cancellationToken);
        }
        Report(ClientProbeEventKind.LostLock);
        output("matrix: the client lost its lock");
    }

    private void Report(ClientProbeEventKind kind) => output(ClientProgressRecorder.LineOf(kind));

    private async Task RepeatAsync(Func<CancellationToken, Task> operation, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await operation(cancellationToken);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                output($"matrix: the client received {e.GetType().Name}: {e.Message}");
            }
            await Task.Delay(Interval, CancellationToken.None);
        }
    }
}
