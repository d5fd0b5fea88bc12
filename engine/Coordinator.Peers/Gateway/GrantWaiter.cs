using Coordinator.Contracts;
using Coordinator.Grains;

namespace Coordinator.Peers;

/// <summary>
/// Waits for an acquire to be granted, and cancels the wait in the log when it times out or the caller disconnects
/// (rule 16).
/// </summary>
/// <remarks>
/// Invariants: a caller receives "not acquired" only after the log has canceled the wait. An abandoned acquire that
/// cannot be retried leaves no wait or grant behind.
/// </remarks>
/// <param name="propose">Proposes a command to the local or remote leader.</param>
/// <param name="runInBackground">Tracks work that outlives its request.</param>
/// <param name="decisionTimeout">
/// How long to wait for a quorum's decision after the caller's wait has timed out.
/// </param>
/// <param name="stopping">Canceled when the gateway stops.</param>
internal sealed class GrantWaiter(
    int group, Func<Command, CancellationToken, Task<CommandAnswer>> propose, Action<Task> runInBackground,
    TimeSpan decisionTimeout, TimeProvider time, CancellationToken stopping)
{
    private static readonly TimeSpan CancelRetry = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits for the outcome of an acquire.</summary>
    /// <param name="acquire">The command, which has already been submitted.</param>
    /// <param name="leader">
    /// The peer to notify when the caller stops waiting, or <see langword="null"/> to notify none.
    /// </param>
    /// <param name="startedAt">The timestamp at which the request arrived. The wait time is measured from it.</param>
    public async Task<CommandAnswer> WaitAsync(
        Command acquire, CommandFuture future, PeerLoop? leader, long startedAt, CancellationToken abandoned)
    {
        CommandAnswer answer = await AwaitGrantAsync(acquire, future, leader, startedAt, abandoned);
        // The replica stopped or installed a snapshot while the wait was in the log. Without a request ID the caller
        // cannot resume the wait, so cancel it.
        if (acquire.RequestId == 0 && IsLostWait(answer, future))
            runInBackground(AbandonAsync(acquire, future));
        return answer;
    }

    private async Task<CommandAnswer> AwaitGrantAsync(
        Command acquire, CommandFuture future, PeerLoop? leader, long startedAt, CancellationToken abandoned)
    {
        try
        {
            // The replica completes the future only when the outcome is known, so that the acquire can be undone. The
            // caller must still get a timely response.
            if (acquire.RequestId == 0 && !await IsKnownInTimeAsync(future, abandoned))
            {
                runInBackground(AbandonAsync(acquire, future));
                return Undecided(new Position { Group = group });
            }
            long waitUs = acquire.AcquireLock.WaitUs;
            if (waitUs <= 0)
                return await future.Answer.WaitAsync(abandoned);
            TimeSpan left = TimeSpan.FromMicroseconds(waitUs) - time.GetElapsedTime(startedAt);
            try
            {
                return await future.Answer.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero, time, abandoned);
            }
            catch (TimeoutException)
            {
                return await EndWaitInTimeAsync(acquire, future, abandoned);
            }
        }
        catch (OperationCanceledException) when (abandoned.IsCancellationRequested)
        {
            if (acquire.RequestId == 0)
                runInBackground(AbandonAsync(acquire, future));
            else
                leader?.Post(replica => replica.Forget(future));
            throw;
        }
    }

    /// <summary>Waits until the acquire is decided or queued in the log.</summary>
    /// <returns><see langword="false"/> if neither happens within the decision timeout.</returns>
    private async Task<bool> IsKnownInTimeAsync(CommandFuture future, CancellationToken abandoned)
    {
        try
        {
            await Task.WhenAny(future.Answer, future.Queued).WaitAsync(decisionTimeout, time, abandoned);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    /// <summary>Cancels an abandoned acquire that cannot be retried, and releases its grant if there is one.</summary>
    private async Task AbandonAsync(Command acquire, CommandFuture future)
    {
        try
        {
            CommandAnswer answer = await EndWaitAsync(acquire, future, releaseIfGranted: true, stopping);
            if (answer.Result.Outcome == Outcome.Granted)
                await GiveBackAsync(acquire, future, answer.Result);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The silo is stopping. The grant is released when its session ends.
        }
    }

    /// <summary>
    /// Cancels the wait, and returns once the log has decided whether the cancellation or a grant came first.
    /// </summary>
    private async Task<CommandAnswer> EndWaitAsync(
        Command acquire, CommandFuture future, bool releaseIfGranted, CancellationToken abandoned)
    {
        // A log index identifies this acquire only after it is decided or queued.
        await Task.WhenAny(future.Answer, future.Queued).WaitAsync(abandoned);
        if (future.Answer.IsCompleted && !IsLostWait(await future.Answer, future))
            return await future.Answer;
        var cancel = new Command
        {
            SessionId = acquire.SessionId,
            Caller = acquire.Caller,
            Identity = acquire.Identity,
            CancelWait = acquire.RequestId != 0
                ? new CancelWait { RequestId = acquire.RequestId, ReleaseIfGranted = releaseIfGranted }
                : new CancelWait { EntryIndex = await future.Queued, ReleaseIfGranted = releaseIfGranted },
        };
        while (true)
        {
            CommandAnswer answer = await propose(cancel, abandoned);
            if (IsDecided(answer.Result.Error))
                return await DecidedAsync(acquire, future, answer, abandoned);
            if (answer.Result.Error == ErrorCode.Stopping)
                return Undecided(answer.Position);
            await Task.Delay(CancelRetry, time, abandoned);
        }
    }

    /// <summary>Returns whether the replica that queued the wait has lost track of its outcome.</summary>
    private static bool IsLostWait(CommandAnswer answer, CommandFuture future) =>
        answer.Result.Error == ErrorCode.OutcomeUnknown && future.Answer.IsCompleted && future.Queued.IsCompleted;

    /// <summary>
    /// Calls <see cref="EndWaitAsync"/>, and reports an unknown outcome if no quorum decides within the decision
    /// timeout.
    /// </summary>
    private async Task<CommandAnswer> EndWaitInTimeAsync(Command acquire, CommandFuture future, CancellationToken abandoned)
    {
        using var timeout = new CancellationTokenSource(decisionTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, abandoned);
        try
        {
            return await EndWaitAsync(acquire, future, releaseIfGranted: false, either.Token);
        }
        catch (OperationCanceledException) when (!abandoned.IsCancellationRequested)
        {
            if (acquire.RequestId == 0)
                runInBackground(AbandonAsync(acquire, future));
            return Undecided(new Position { Group = group });
        }
    }

    private static CommandAnswer Undecided(Position position) => new()
    {
        Position = position,
        Result = new CommandResult { Error = ErrorCode.OutcomeUnknown },
        Message = "The outcome of the acquire is unknown because no quorum decided it in time.",
    };

    private static async Task<CommandAnswer> DecidedAsync(
        Command acquire, CommandFuture future, CommandAnswer cancelled, CancellationToken abandoned)
    {
        switch (cancelled.Result.Outcome)
        {
            case Outcome.Granted or Outcome.Released:
                return cancelled;
            case Outcome.Cancelled:
                return NotAcquired(acquire, cancelled);
            default:
                // The cancel found no wait and no grant. The acquire ended earlier, and its own response has the
                // outcome.
                return await future.Answer.WaitAsync(abandoned);
        }
    }

    private static CommandAnswer NotAcquired(Command acquire, CommandAnswer cancelled) => new()
    {
        Position = cancelled.Position,
        Result = new CommandResult { Error = ErrorCode.LockNotAcquired, Outcome = Outcome.NotAcquired },
        Message = HoldingText.Of(ErrorCode.LockNotAcquired, acquire),
    };

    private async Task GiveBackAsync(Command acquire, CommandFuture future, CommandResult granted)
    {
        var back = new Command { SessionId = acquire.SessionId, Caller = acquire.Caller, Identity = acquire.Identity };
        if (granted.Holds > 0)
        {
            // A reentrant acquire has no claim of its own, so release it by its token.
            back.ReleaseLock = new ReleaseLock
            {
                Kind = acquire.AcquireLock.Kind,
                Name = acquire.AcquireLock.Name,
                Token = granted.Token,
            };
            // Do not retry, because a duplicate could release another hold (rule 15). If the command is lost, the hold
            // is released when the session ends.
            await propose(back, stopping);
            return;
        }
        // Release everything that this request was granted, which is safe to retry. The token of an immediate grant is
        // the request's own log index.
        long entryIndex = future.Queued.IsCompletedSuccessfully ? await future.Queued : granted.Token;
        back.CancelWait = new CancelWait { EntryIndex = entryIndex, ReleaseIfGranted = true };
        while (!IsDecided((await propose(back, stopping)).Result.Error))
            await Task.Delay(CancelRetry, time, stopping);
    }

    /// <summary>
    /// Returns whether the code is a final outcome from the log. After any other code, the command can be retried.
    /// </summary>
    private static bool IsDecided(ErrorCode code) => code is not (
        ErrorCode.NotLeader or ErrorCode.NoQuorum or ErrorCode.OutcomeUnknown or ErrorCode.Overloaded
        or ErrorCode.StorageUnavailable or ErrorCode.Stopping or ErrorCode.Quarantined);
}
