using Coordinator.Contracts;

namespace Coordinator.Grains;

/// <summary>
/// Waits until an acquire is granted, and ends the wait in the log when its time is over or its caller has left (rule 16).
/// Invariants: a caller hears "not acquired" only after the log has cancelled the wait; an acquire that nobody can ask for
/// again leaves neither a wait nor a holding behind.
/// </summary>
/// <param name="propose">Proposes a command to the leader, wherever that is.</param>
/// <param name="runInBackground">Takes work that outlives its request.</param>
/// <param name="decisionTimeout">How long a caller whose time is over still waits for a quorum to decide.</param>
/// <param name="stopping">Cancelled when the gateway stops.</param>
internal sealed class GrantWaiter(
    int group, Func<Command, CancellationToken, Task<CommandAnswer>> propose, Action<Task> runInBackground,
    TimeSpan decisionTimeout, TimeProvider time, CancellationToken stopping)
{
    private static readonly TimeSpan CancelRetry = TimeSpan.FromMilliseconds(200);

    /// <param name="acquire">Already submitted.</param>
    /// <param name="leader">The peer that has it, and is told when nobody waits any more; null: nobody is told.</param>
    /// <param name="startedAt">When the request arrived: the wait counts from then on.</param>
    public async Task<CommandAnswer> WaitAsync(
        Command acquire, CommandFuture future, PeerLoop? leader, long startedAt, CancellationToken abandoned)
    {
        CommandAnswer answer = await AwaitGrantAsync(acquire, future, leader, startedAt, abandoned);
        // The replica has stopped, or was brought up to date by a snapshot, while the wait is in the log. Without a request
        // id nobody could ask for it again, so it is withdrawn.
        if (acquire.RequestId == 0 && IsLostWait(answer, future))
            runInBackground(AbandonAsync(acquire, future));
        return answer;
    }

    private async Task<CommandAnswer> AwaitGrantAsync(
        Command acquire, CommandFuture future, PeerLoop? leader, long startedAt, CancellationToken abandoned)
    {
        try
        {
            // The replica answers it only when it is decided, so that it can be undone. Its caller is told in time all the same.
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

    /// <returns>False: it is neither decided nor known to wait in the log, and that has taken too long.</returns>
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

    /// <summary>Nobody waits for this acquire, and nobody could ask for it again: it must leave nothing behind.</summary>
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
            // The silo stops: the end of the session releases it.
        }
    }

    /// <summary>Cancels the wait, and returns once the log has decided whether that or a grant came first.</summary>
    private async Task<CommandAnswer> EndWaitAsync(
        Command acquire, CommandFuture future, bool releaseIfGranted, CancellationToken abandoned)
    {
        // Decided, or known to wait: only then does a log index name this acquire and no other.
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

    /// <summary>The replica that had the wait no longer knows what becomes of it.</summary>
    private static bool IsLostWait(CommandAnswer answer, CommandFuture future) =>
        answer.Result.Error == ErrorCode.OutcomeUnknown && future.Answer.IsCompleted && future.Queued.IsCompleted;

    /// <summary>As <see cref="EndWaitAsync"/>, but if no quorum decides in time the caller is told so.</summary>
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
        Message = "No quorum has decided in time whether the lock is granted.",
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
                // Neither a wait nor a holding: the acquire ended before the cancel, and its own answer says how.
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
            // A reentrant acquire has no claim of its own, so it is released by the token.
            back.ReleaseLock = new ReleaseLock
            {
                Kind = acquire.AcquireLock.Kind,
                Name = acquire.AcquireLock.Name,
                Token = granted.Token,
            };
            // Only once: repeated, it might release another hold too (rule 15). If it is lost, the session's end releases this one.
            await propose(back, stopping);
            return;
        }
        // All that this request was granted. An immediate grant has the request's own index for its token. May be repeated.
        long entryIndex = future.Queued.IsCompletedSuccessfully ? await future.Queued : granted.Token;
        back.CancelWait = new CancelWait { EntryIndex = entryIndex, ReleaseIfGranted = true };
        while (!IsDecided((await propose(back, stopping)).Result.Error))
            await Task.Delay(CancelRetry, time, stopping);
    }

    /// <summary>The log has said yes or no; anything else may be asked again.</summary>
    private static bool IsDecided(ErrorCode code) => code is not (
        ErrorCode.NotLeader or ErrorCode.NoQuorum or ErrorCode.OutcomeUnknown or ErrorCode.Overloaded
        or ErrorCode.StorageUnavailable or ErrorCode.Stopping or ErrorCode.Quarantined);
}
