using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;

namespace Coordinator.Tests.Fuzz;

/// <summary>
/// A well-behaved client that runs alongside the fuzzing clients. It holds a lock for the whole run, and writes and
/// reads a key in a loop. No request may fail, and requests must stay fast except while the machine itself stalls.
/// </summary>
internal sealed class WellBehavedClient : IAsyncDisposable
{
    private const string Key = "bystander/key";
    private static readonly TimeSpan Beat = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Stall = TimeSpan.FromSeconds(1);

    private readonly CoordinatorClient _client;
    private readonly LockHandle _held;
    private readonly CancellationTokenSource _stopping = new();
    private readonly List<TimeSpan> _times = [];
    private readonly Task _heart;
    private long _lastBeat = Stopwatch.GetTimestamp();
    private int _stalls;

    private WellBehavedClient(CoordinatorClient client, LockHandle held)
    {
        _client = client;
        _held = held;
        _heart = Task.Run(BeatAsync);
        Requests = Task.Run(LoopAsync);
    }

    public static async Task<WellBehavedClient> StartAsync(Uri address)
    {
        CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = [address.ToString()],
            SessionTtl = TimeSpan.FromMinutes(2),
            RequestTimeout = TimeSpan.FromMinutes(2),
        });
        return new WellBehavedClient(client, await client.Locks.AcquireAsync("bystander/lock", TimeSpan.FromSeconds(30)));
    }

    /// <summary>The loop of writes and reads.</summary>
    public Task Requests { get; }

    public long SessionId => _held.SessionId;

    public bool HoldsItsLock => !_held.LostToken.IsCancellationRequested;

    /// <summary>Stops the loop and rethrows any error that it encountered.</summary>
    /// <returns>The 99th percentile latency and the number of requests.</returns>
    public async Task<(TimeSpan P99, int Requests)> StopAsync()
    {
        await _stopping.CancelAsync();
        await Requests;
        _times.Sort();
        return (_times[(int)(_times.Count * 0.99)], _times.Count);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Requests.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _heart;
        await _client.DisposeAsync();
        _stopping.Dispose();
    }

    private async Task LoopAsync()
    {
        for (int value = 1; !_stopping.IsCancellationRequested; value++)
        {
            string text = value.ToString(CultureInfo.InvariantCulture);
            await TimedAsync(() => _client.Configuration.PutAsync(Key, text, cancellationToken: CancellationToken.None));
            ConfigEntry? entry = null;
            await TimedAsync(async () => entry = await _client.Configuration.GetAsync(Key));
            Assert.Equal(text, entry?.GetString());
        }
    }

    private async Task TimedAsync(Func<Task> request)
    {
        int stalls = Volatile.Read(ref _stalls);
        long from = Stopwatch.GetTimestamp();
        await request();
        TimeSpan took = Stopwatch.GetElapsedTime(from);
        // Ignore the latency of a request during which the machine stalled. Also check the time of the last heartbeat,
        // because the response can arrive before the heartbeat task detects the stall.
        if (Volatile.Read(ref _stalls) == stalls && Stopwatch.GetElapsedTime(Volatile.Read(ref _lastBeat)) < Stall)
            _times.Add(took);
    }

    private async Task BeatAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            await Task.Delay(Beat);
            if (Stopwatch.GetElapsedTime(_lastBeat) >= Stall)
                Interlocked.Increment(ref _stalls);
            Volatile.Write(ref _lastBeat, Stopwatch.GetTimestamp());
        }
    }
}
