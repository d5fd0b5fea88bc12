using System.Diagnostics;
using Coordinator.Contracts;
using Coordinator.Peers.Threads;
using Coordinator.Replica.Failover;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Peers.Storage;

/// <summary>
/// The <see cref="HostRegistration"/> of one process, which outlives the restarts of its silo (safety rule 35). Peers
/// wait here, and a <see cref="HostRecordRenewer"/> performs the exchanges with the database. This type is thread-safe.
/// </summary>
/// <remarks>Invariant: at most one exchange runs at a time.</remarks>
[RunsOnDedicatedThreads]
internal sealed class HostRegistry
{
    /// <summary>The time after which an activation fails if its count cannot be stored.</summary>
    private static readonly TimeSpan CountTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The shortest wait for other hosts that is logged.</summary>
    private static readonly TimeSpan LongWait = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly Lock _exchange = new();
    private readonly HostRegistration _registration = new(Guid.NewGuid(), $"{Environment.MachineName}/{Environment.ProcessId}");

    /// <summary>The requests that wait for an exchange, oldest first. Concurrent callers share the last one.</summary>
    private readonly List<TaskCompletionSource> _requests = [];

    /// <summary>The number of requests that preceded the start of the latest exchange.</summary>
    private int _startedRequests;
    private (DatabaseTimeline Timeline, TimelineAction Action) _logged;
    private volatile HostReading? _latest;
    private volatile string? _failure;

    /// <summary>Occurs when a caller needs an exchange. A handler must not block.</summary>
    public event Action? Due;

    public HostReading? Latest => _latest;

    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <summary>Counts an activation, and waits until the database has stored the count.</summary>
    /// <exception cref="TimeoutException">The database is unavailable.</exception>
    public async Task<HostActivation> CountAsync(LoadedPeer loaded, CancellationToken cancellationToken)
    {
        HostActivation activation;
        lock (_gate)
            activation = _registration.Add(loaded.Key, new StorageMark(loaded.StorageId, loaded.Epoch, loaded.WriteSeq), Now);

        if (!await SingleThreadTaskCombinators.WaitAsync(RequestExchange(), CountTimeout, TimeProvider.System, cancellationToken))
            throw new TimeoutException($"This instance could not record its takeover in the database within {DurationFormat.Of(CountTimeout)}. {_failure}");

        return activation;
    }

    /// <inheritdoc cref="HostRegistration.OnServing"/>
    public void OnServing(HostActivation activation, GracePeriod holds)
    {
        bool isDue;
        lock (_gate)
            isDue = _registration.OnServing(activation, holds, Now);
        if (isDue)
            Due?.Invoke();
    }

    /// <summary>Waits until the other hosts have checked the database's current timeline, or are overdue.</summary>
    /// <inheritdoc cref="HostRegistration.Decide" path="/param"/>
    public async Task<TimelineVerdict> VerifyAsync(DatabaseTimeline verified, bool isLossless, ILogger log, CancellationToken cancellationToken)
    {
        TimeSpan startedAt = Now;
        while (true)
        {
            await RequestExchange().InCallerContext().WaitAsync(cancellationToken);
            TimelineVerdict verdict;
            lock (_gate)
                verdict = _registration.Decide(verified, isLossless, Now);

            if (verdict.Action == TimelineAction.Recover || (verdict.Action == TimelineAction.Wait && Now - startedAt >= LongWait))
                LogOnce(verdict, log);
            if (verdict.Action != TimelineAction.Wait)
                return verdict;

            await SingleThreadTaskCombinators.Delay(PollInterval, SingleThreadTimeProvider.Instance, cancellationToken);
        }
    }

    /// <summary>Reads the records, and writes this host's record if it is due. Blocks the calling thread.</summary>
    /// <returns>Whether the exchange succeeded.</returns>
    public bool TryExchange(IHostConnection database, HostState state, ILogger log)
    {
        lock (_exchange)
        {
            lock (_gate)
                _startedRequests = _requests.Count;

            try
            {
                Exchange(database, state, log);
            }
            // An unhandled exception would end the process. The peers and the health check report an outage.
            catch (Exception e)
            {
                _failure = e.Message;
                HostRegistryLogMessages.RecordNotRenewed(log, e.Message);
                return false;
            }

            CompleteStartedRequests();
            return true;
        }
    }

    /// <summary>Returns a task that completes when an exchange that starts after this call has succeeded.</summary>
    private Task RequestExchange()
    {
        Task request;
        lock (_gate)
        {
            if (_requests.Count == _startedRequests)
                _requests.Add(new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

            request = _requests[^1].Task;
        }

        Due?.Invoke();
        return request;
    }

    private void CompleteStartedRequests()
    {
        lock (_gate)
        {
            _requests.GetRange(0, _startedRequests).ForEach(request => request.SetResult());
            _requests.RemoveRange(0, _startedRequests);
            _startedRequests = 0;
        }
    }

    private void Exchange(IHostConnection database, HostState state, ILogger log)
    {
        HostReading reading = database.Run(connection => HostRecordTable.ReadAsync(connection, _latest));
        _latest = reading;
        HostUpdate? update;
        lock (_gate)
            update = _registration.OnRead(reading, state, Now);
        if (update is null)
            return;

        foreach (LostActivation loss in update.Losses)
        {
            if (database.Run(connection => LostActivationStore.ReportAsync(connection, loss)))
                HostRegistryLogMessages.ActivationLost(log, loss.Key.Group);
        }

        database.Run(connection => HostRecordTable.WriteAsync(connection, update, reading.ServerStart));
        lock (_gate)
            _registration.OnUpdated(update, Now);
    }

    /// <summary>Logs a verdict once for all groups.</summary>
    private void LogOnce(TimelineVerdict verdict, ILogger log)
    {
        lock (_gate)
        {
            if (_logged == (verdict.Timeline, verdict.Action))
                return;

            _logged = (verdict.Timeline, verdict.Action);
        }

        string hosts = string.Join(", ", verdict.Unchecked), timeout = DurationFormat.Of(HostRegistration.CheckTimeout);
        if (verdict.Action == TimelineAction.Wait)
            HostRegistryLogMessages.HostsAreAwaited(log, hosts, timeout);
        else
            HostRegistryLogMessages.HostsAreOverdue(log, hosts, timeout);
    }
}
