using Coordinator.Contracts;
using Operation = Coordinator.Contracts.Command.OperationOneofCase;

namespace Coordinator.Peers;

/// <summary>
/// Holds back a burst of requests, which would otherwise delay heartbeats and keep-alives in the queues that they share
/// with the requests. This type is thread-safe.
/// </summary>
/// <remarks>
/// During a burst, one batch starts after each round trip to the leader. A fixed limit on open requests would not work,
/// because a request can wait a day for a lock. Invariant: sessions take turns, and the queued requests of one session
/// start in the order of their arrival.
/// </remarks>
/// <param name="reachLeader">Makes a round trip to the leader, and returns whether there is a leader.</param>
/// <param name="runInBackground">Tracks the task that empties the queue.</param>
internal sealed class RequestBurstLimiter(Func<Task<bool>> reachLeader, Action<Task> runInBackground)
{
    /// <summary>The number of new open requests that begins a burst.</summary>
    public const int Threshold = 1_024;

    public const int BatchSize = 256;

    /// <summary>Stands for the session of all queries.</summary>
    public const long Queries = -1;

    // The turn that this thread is giving to a request, until that request has used it.
    [ThreadStatic]
    private static (RequestBurstLimiter? Limiter, bool HasLeader) _givenTurn;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, Queue<TaskCompletionSource<bool>>> _waiting = [];
    private readonly Queue<long> _turns = new();
    private int _open;
    private volatile bool _isBurst;

    /// <summary>Exempts the commands that keep or end a grant.</summary>
    public static bool AppliesTo(Command command) => command.OperationCase is not (Operation.RenewLease or Operation.ReleaseLease
        or Operation.ReleaseLock or Operation.DowngradeLock or Operation.CancelWait or Operation.EndSession or Operation.HandOver);

    /// <summary>Exempts local reads, and the query with which a client checks that its server has a quorum.</summary>
    public static bool AppliesTo(Query query) => query is { Serializable: false, GetSession: null };

    /// <summary>Executes a request when it is its turn.</summary>
    /// <param name="execute">Receives <see langword="false"/> if the request must fail for lack of a leader.</param>
    public async Task<T> RunAsync<T>(long session, Func<bool, Task<T>> execute, CancellationToken abandoned)
    {
        bool hasLeader = true;
        if (_givenTurn.Limiter == this)
        {
            hasLeader = _givenTurn.HasLeader;
        }
        else if (Enqueue(session) is { } turn)
        {
            using (CancelWith(turn, abandoned))
                hasLeader = await turn.Task.ConfigureAwait(false);
        }
        _givenTurn = default;
        try
        {
            return await execute(hasLeader);
        }
        finally
        {
            lock (_gate)
                _open = Math.Max(0, _open - 1);
        }
    }

    /// <summary>
    /// Queues a request before the caller begins to process it. The request does not wait again if the continuation of
    /// the returned task reaches <see cref="RunAsync"/> synchronously.
    /// </summary>
    /// <remarks>
    /// A request that waits in <see cref="RunAsync"/> keeps all asynchronous methods of its caller in memory, and its
    /// cancellation throws through each of them. With thousands of requests, the garbage collections and exceptions
    /// stall the server, and clients then reconnect and resend their requests.
    /// </remarks>
    /// <param name="abandoned">Cancels the returned task. The token must not outlive the request.</param>
    /// <returns><see langword="null"/> if there is no burst.</returns>
    public Task? QueueEarly(long session, CancellationToken abandoned)
    {
        if (!_isBurst)
            return null;
        TaskCompletionSource<bool> turn;
        lock (_gate)
        {
            if (!_isBurst)
                return null;
            turn = AddTurn(session);
        }
        CancelWith(turn, abandoned);
        return turn.Task;
    }

    private static CancellationTokenRegistration CancelWith(TaskCompletionSource<bool> turn, CancellationToken abandoned) =>
        abandoned.UnsafeRegister(static (state, token) => ((TaskCompletionSource<bool>)state!).TrySetCanceled(token), turn);

    /// <returns>Whether the request was still waiting.</returns>
    private bool Start(TaskCompletionSource<bool> turn, bool hasLeader)
    {
        _givenTurn = (this, hasLeader);
        bool isStarted = turn.TrySetResult(hasLeader);
        _givenTurn = default;
        return isStarted;
    }

    /// <returns><see langword="null"/> if the request can start now.</returns>
    private TaskCompletionSource<bool>? Enqueue(long session)
    {
        lock (_gate)
        {
            if (!_isBurst && ++_open <= Threshold)
                return null;
            if (!_isBurst)
                runInBackground(Task.Run(DrainAsync));
            _isBurst = true;
            return AddTurn(session);
        }
    }

    private TaskCompletionSource<bool> AddTurn(long session)
    {
        if (!_waiting.TryGetValue(session, out Queue<TaskCompletionSource<bool>>? requests))
        {
            _waiting[session] = requests = new();
            _turns.Enqueue(session);
        }
        // The continuations run synchronously, which keeps their order.
        TaskCompletionSource<bool> turn = new();
        requests.Enqueue(turn);
        return turn;
    }

    private async Task DrainAsync()
    {
        while (true)
        {
            // After an exception, the next batch starts anyway, and its requests report the error.
            Task<bool> roundTrip = reachLeader();
            await ((Task)roundTrip).ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing);
            bool hasLeader = !roundTrip.IsCompletedSuccessfully || await roundTrip;
            for (int started = 0; started < BatchSize || !hasLeader;)
            {
                if (Dequeue() is not { } turn)
                    return;
                if (Start(turn, hasLeader))
                    started++;
            }
        }
    }

    private TaskCompletionSource<bool>? Dequeue()
    {
        lock (_gate)
        {
            if (!_turns.TryDequeue(out long session))
            {
                // The requests that are still open have passed the shared queues.
                (_isBurst, _open) = (false, 0);
                return null;
            }
            Queue<TaskCompletionSource<bool>> requests = _waiting[session];
            if (requests.Count > 1)
                _turns.Enqueue(session);
            else
                _waiting.Remove(session);
            return requests.Dequeue();
        }
    }
}
