using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Simulation.Linearizability;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// Runs a client workload while faults are injected, and checks the results that the clients received. The workload
/// consists of writers that track their last acknowledged value, configuration and lock operations with recorded
/// histories, counters protected by fencing tokens, and a watch.
/// </summary>
/// <param name="space">
/// The namespace of all keys and locks. Workloads on the same cluster must use different namespaces.
/// </param>
/// <param name="pauseMaxMs">
/// The maximum delay between two operations of a worker. The delay leaves CPU time for restarting servers.
/// </param>
/// <param name="holdersLeave">Whether a client occasionally shuts down while it holds a lock.</param>
/// <param name="checksOnDispose">Whether disposal calls <see cref="CheckSafety"/> if the caller has not.</param>
internal sealed class ChaosWorkloadRunner(
    Func<CoordinatorClient> connect, int seed, string space = "chaos", int pauseMaxMs = 10, bool holdersLeave = false, bool checksOnDispose = true)
    : IAsyncDisposable
{
    private const int Writers = 3;
    private const int Changers = 3;
    private const int Lockers = 4;
    private const int Names = 2;
    private static readonly TimeSpan HangAfter = TimeSpan.FromSeconds(120);

    private readonly OperationRecorder<ConfigOperationInput, ConfigOperationOutput> _settings = new(TimeProvider.System);
    private readonly OperationRecorder<LockOperationInput, LockOperationOutput> _locks = new(TimeProvider.System);
    private readonly string _writers = $"{space}/writer/";
    private readonly FencedCounter[] _resources =
        [.. Enumerable.Range(0, Names).Select(name => new FencedCounter($"{space}/lock/{name}"))];

    private readonly CoordinatorClient[] _clients = [connect(), connect()];
    private readonly CoordinatorClient[] _holders = [.. Enumerable.Range(0, Lockers).Select(_ => connect())];
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _watching = new();
    private readonly long[] _written = new long[Writers];
    private readonly long[] _operations = new long[Writers + Changers + Lockers];
    private readonly List<Task> _workers = [];
    private readonly ConcurrentQueue<string> _watchProblems = [];
    private Task _watcher = Task.CompletedTask;
    private int _round;
    private long _watched;
    private bool _isChecked;

    public AcknowledgedWriteLedger Ledger { get; } = new();

    public WriteGapMeter Gaps { get; } = new();

    /// <summary>
    /// The number of failed writes and configuration operations. An operation fails if the client cannot retry it or
    /// runs out of time.
    /// </summary>
    public long Failed => Ledger.Uncertain + _settings.History().Count(one => one
        is HistoryEvent<ConfigOperationInput, ConfigOperationOutput>.GaveUp or HistoryEvent<ConfigOperationInput, ConfigOperationOutput>.HadNoEffect);

    /// <summary>Whether the watch and every fenced resource have been used.</summary>
    public bool HasResults => _watched > 0 && _resources.All(resource => resource.Updates > 0);

    public async Task StartAsync()
    {
        ConfigRevision before = await _clients[0].Configuration.PutAsync($"{space}/start", "");
        var settings = new RecordingConfigClient(_clients[1].Configuration, _settings);
        var locks = new RecordingLockClient(_locks);
        for (int worker = 0; worker < Writers; worker++)
            Run(worker, (number, _) => WriteAsync(number));
        for (int worker = Writers; worker < Writers + Changers; worker++)
            Run(worker, (number, random) => ChangeAsync(settings, number, random));
        for (int worker = Writers + Changers; worker < Writers + Changers + Lockers; worker++)
            Run(worker, (number, random) => LockAsync(locks, number, random));
        _watcher = Task.Run(() => WatchAsync(before.Revision + 1));
    }

    /// <summary>
    /// Switches to a new set of keys. An operation with an unknown outcome stays pending in the history of its key, and
    /// new keys keep such operations from accumulating.
    /// </summary>
    public void NextRound() => Interlocked.Increment(ref _round);

    /// <summary>Waits until the cluster has acknowledged some more writes.</summary>
    public async Task ProgressAsync()
    {
        await ThrowIfBrokenAsync();
        await Gaps.ProgressAsync(20, HangAfter);
    }

    /// <summary>Waits until every worker has completed one more operation.</summary>
    public async Task ServesEveryoneAsync()
    {
        long[] before = [.. _operations.Select((_, worker) => Interlocked.Read(ref _operations[worker]))];
        using var hangs = new CancellationTokenSource(HangAfter);
        while (before.Where((count, worker) => Interlocked.Read(ref _operations[worker]) == count).Any())
        {
            await ThrowIfBrokenAsync();
            if (hangs.IsCancellationRequested)
                throw new TimeoutException("A worker hangs.");
            await Task.Delay(10, CancellationToken.None);
        }
    }

    /// <summary>Stops all workers and checks their results against the stored data.</summary>
    /// <returns>A summary for the test output.</returns>
    public async Task<string> EndAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_workers).WaitAsync(HangAfter);
        await Ledger.CheckAsync(_clients[0]);
        await _watching.CancelAsync();
        await _watcher.WaitAsync(HangAfter);
        string summary = CheckSafety();
        return HasResults ? summary : throw new InvalidOperationException($"The load ended before every check had a result: {summary}");
    }

    /// <summary>Checks the results that the clients have received so far. The cluster can be unavailable.</summary>
    /// <returns>A summary for the test output.</returns>
    /// <exception cref="SafetyViolationException">A result violates a guarantee.</exception>
    public string CheckSafety()
    {
        _isChecked = true;
        string[] violations = [.. Ledger.Violations, .. _watchProblems, .. _resources.SelectMany(resource => resource.Violations)];
        if (violations.Length > 0)
            throw new SafetyViolationException(string.Join('\n', violations));
        LinearizabilityResult[] results = HistoryAssert.All(
            () => HistoryAssert.IsLinearizable(new ConfigKeySequentialModel(), _settings),
            () => HistoryAssert.IsLinearizable(new LockSequentialModel(), _locks));
        return $"{Ledger.Writes} writes acknowledged, 0 lost, {Ledger.Uncertain} uncertain; {_resources.Sum(resource => resource.Updates)} "
            + $"fenced updates, 0 lost, {_resources.Sum(resource => resource.Rejected)} rejected by the fence; {_watched} changes watched in order. "
            + $"Settings: {results[0]}. Locks: {results[1]}.";
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _watching.CancelAsync();
        try
        {
            // A timeout must not hide an earlier violation, because CI retries a test that timed out. Check first,
            // because the history does not record the locks that the disposal of a client releases.
            if (checksOnDispose && !_isChecked)
                _ = CheckSafety();
        }
        catch (InvalidOperationException)
        {
            // An undecided history is not a violation, and must not replace the error that interrupted the workload.
        }
        finally
        {
            foreach (CoordinatorClient client in _clients.Concat(_holders))
                await client.DisposeAsync();
            _stopping.Dispose();
            _watching.Dispose();
        }
    }

    private async Task ThrowIfBrokenAsync()
    {
        foreach (Task broken in _workers.Append(_watcher).Where(worker => worker.IsFaulted))
            await broken;
    }

    private void Run(int worker, Func<int, Random, Task> work)
    {
        Random random = new(unchecked(seed + worker));
        _workers.Add(Task.Run(async () =>
        {
            while (!_stopping.IsCancellationRequested)
            {
                await work(worker, random);
                Interlocked.Increment(ref _operations[worker]);
                await Task.Delay(random.Next(pauseMaxMs), CancellationToken.None);
            }
        }));
    }

    private async Task WriteAsync(int worker)
    {
        if (await Ledger.WriteAsync(_clients[0], $"{_writers}{worker}", ++_written[worker]))
            Gaps.Acknowledged();
    }

    private async Task ChangeAsync(RecordingConfigClient settings, int worker, Random random)
    {
        string key = $"{space}/setting/{Volatile.Read(ref _round)}/{random.Next(Names)}";
        await (random.Next(10) switch
        {
            0 => settings.DeleteAsync(worker, key),
            < 5 => settings.PutAsync(worker, key, $"{worker}.{random.Next()}"),
            _ => settings.GetAsync(worker, key),
        });
    }

    private async Task LockAsync(RecordingLockClient locks, int worker, Random random)
    {
        int holder = worker - Writers - Changers;
        FencedCounter resource = _resources[random.Next(Names)];
        TimeSpan wait = random.Next(3) == 0 ? TimeSpan.Zero : TimeSpan.FromMilliseconds(random.Next(1, 5_000));
        RecordingLockHandle? held = await locks.AcquireAsync(
            _holders[holder], worker, resource.Name, wait, random.Next(12) == 0 ? TimeSpan.FromMilliseconds(10) : HangAfter);
        if (held is null)
            return;
        if (resource.Read(held.Token) is { } value)
        {
            await Task.Delay(random.Next(4), CancellationToken.None);
            resource.Write(held.Token, value + 1);
        }
        if (!holdersLeave || random.Next(50) != 0)
        {
            await held.ReleaseAsync();
            return;
        }
        held.Abandon();
        await _holders[holder].DisposeAsync();
        _holders[holder] = connect();
    }

    /// <summary>
    /// Checks that the watch delivers every version of each writer's key exactly once and in order, starting with the
    /// first.
    /// </summary>
    private async Task WatchAsync(long from)
    {
        Dictionary<string, long> versions = [];
        await using CoordinatorClient client = connect();
        try
        {
            await foreach (ConfigUpdate update in client.Configuration.WatchPrefixAsync(
                _writers, new WatchOptions { FromRevision = from }, _watching.Token))
            {
                foreach (ConfigChange change in update.Changes)
                {
                    long due = versions.GetValueOrDefault(change.Key) + 1;
                    if (change.Entry?.Version != due)
                        _watchProblems.Enqueue($"{change.Key}: received version {change.Entry?.Version}, expected version {due}");
                    versions[change.Key] = due;
                    _watched++;
                }
            }
        }
        catch (OperationCanceledException) when (_watching.IsCancellationRequested)
        {
            // The load was stopped.
        }
    }
}
