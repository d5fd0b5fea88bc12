namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Models a lock as a fenced mutex. It is granted only while it is free, never to a session that has ended (safety rule
/// 17), and always with a higher token than before (safety rule 18).
/// </summary>
internal sealed class LockModel : SequentialModel<LockInput, LockOutput, LockState>
{
    public override string Name => "lock";

    public override LockState Initial => new(null, 0, 0, true, default);

    public override string? KeyOf(LockInput input) => input switch
    {
        LockInput.Acquire acquire => acquire.Name,
        LockInput.Release release => release.Name,
        LockInput.Withdraw withdraw => withdraw.Name,
        LockInput.Look look => look.Name,
        LockInput.EndSession end => end.Name,
        _ => throw new ArgumentException($"Unknown operation {input}.", nameof(input)),
    };

    public override bool TryStep(LockState state, LockInput input, LockOutput? output, out LockState next) =>
        input switch
        {
            LockInput.Acquire acquire => Acquire(state, acquire, output, out next),
            LockInput.Release release => Release(state, release, output, out next),
            LockInput.Withdraw withdraw => Withdraw(state, withdraw, output, out next),
            LockInput.Look => Check(state, input, output, out next),
            LockInput.EndSession end => EndSession(state, end, output, out next),
            _ => throw new ArgumentException($"Unknown operation {input}.", nameof(input)),
        };

    private static bool Acquire(LockState state, LockInput.Acquire acquire, LockOutput? output, out LockState next)
    {
        next = state;
        bool mayBeGranted = state.IsFree && !state.Ended.Contains(acquire.Session);
        switch (output)
        {
            case null:
                next = state.Grant(acquire.Session, acquire.Request, null);
                return mayBeGranted;
            case LockOutput.Granted granted:
                next = state.Grant(acquire.Session, acquire.Request, granted.Token);
                return mayBeGranted && granted.Token > state.Token;
            case LockOutput.NotAcquired:
                return !state.IsFree;
            case LockOutput.AlreadyHeld held:
                next = state.WithToken(held.Token);
                return state.IsHeldBy(acquire.Session) && state.MayBeHeldWith(held.Token);
            default:
                throw NoResponse(acquire, output);
        }
    }

    private static bool Release(LockState state, LockInput.Release release, LockOutput? output, out LockState next)
    {
        long reported = (output as LockOutput.Released)?.Token ?? 0;
        bool mayHold = state.IsHeldBy(release.Session) && state.MayBeHeldWith(release.Token);
        LockState held = state.WithToken(release.Token);
        next = held.WithToken(reported).Release();
        switch (output)
        {
            case null or LockOutput.Released:
                return mayHold && held.MayBeHeldWith(reported);
            case LockOutput.NotHeld:
                next = state;
                // A "not held" result is also consistent if the holder's actual token is unknown, because that token
                // can differ from the one in the release request.
                return !mayHold || (release.Token != 0 && !state.TokenIsKnown);
            default:
                throw NoResponse(release, output);
        }
    }

    private static bool Withdraw(LockState state, LockInput.Withdraw withdraw, LockOutput? output, out LockState next)
    {
        long reported = (output as LockOutput.Released)?.Token ?? 0;
        bool holds = state.IsHeldBy(withdraw.Session) && state.Request == withdraw.Request;
        next = holds ? state.WithToken(reported).Release() : state;
        return output switch
        {
            null => true,
            LockOutput.Released => holds && state.MayBeHeldWith(reported),
            LockOutput.NotHeld => !holds,
            _ => throw NoResponse(withdraw, output),
        };
    }

    private static bool Check(LockState state, LockInput look, LockOutput? output, out LockState next)
    {
        next = state;
        switch (output)
        {
            case null:
                return true;
            case LockOutput.Free:
                return state.IsFree;
            case LockOutput.Holder holder:
                next = state.WithToken(holder.Token);
                return state.IsHeldBy(holder.Session) && state.MayBeHeldWith(holder.Token);
            default:
                throw NoResponse(look, output);
        }
    }

    private static bool EndSession(LockState state, LockInput.EndSession end, LockOutput? output, out LockState next)
    {
        // If the outcome is unknown, treat the session as ended only if it holds the lock. Ending any other session
        // cannot help to explain the history.
        next = output is not null || state.IsHeldBy(end.Session) ? state.End(end.Session) : state;
        return output is null or LockOutput.Ended ? true : throw NoResponse(end, output);
    }

    private static ArgumentException NoResponse(LockInput input, LockOutput output) =>
        new($"{output} is not a valid result for {input}.", nameof(output));

    /// <summary>
    /// Returns the position that an operation's fencing token implies in the linear order. The rank is twice the token,
    /// plus one for a release, so that a release follows all other operations on its grant.
    /// </summary>
    public override Int128? RankOf(LockInput input, LockOutput? output) => (input, output) switch
    {
        (_, LockOutput.Granted granted) => 2 * (Int128)granted.Token,
        (_, LockOutput.Holder holder) => 2 * (Int128)holder.Token,
        (_, LockOutput.AlreadyHeld { Token: > 0 } held) => 2 * (Int128)held.Token,
        (_, LockOutput.Released { Token: > 0 } released) => (2 * (Int128)released.Token) + 1,
        (LockInput.Release { Token: > 0 } release, LockOutput.Released) => (2 * (Int128)release.Token) + 1,
        _ => null,
    };

    public override Int128 RankOf(LockState state) => (2 * (Int128)state.Token) + (state.IsFree ? 1 : 0);

    public override bool IsAsFree(LockState other, LockState state) => other.IsFree
        ? state.IsFree && other.Token <= state.Token && other.Ended.IsSubsetOf(state.Ended)
        : other == state;

    public override IReadOnlyList<HistoryOperation<LockInput, LockOutput>> Resolve(
        IReadOnlyList<HistoryOperation<LockInput, LockOutput>> operations) => UnknownAcquireResolver.Resolve(operations);

    public override string Describe(LockInput input, LockOutput? output)
    {
        string asked = input switch
        {
            LockInput.Acquire acquire => $"acquire by session {acquire.Session}",
            LockInput.Release { Token: 0 } release => $"release by session {release.Session}",
            LockInput.Release release => $"release by session {release.Session} of token {release.Token}",
            LockInput.Withdraw withdraw => $"withdraw by session {withdraw.Session} of request {withdraw.Request}",
            LockInput.EndSession end => $"end of session {end.Session}",
            _ => "look",
        };
        return output switch
        {
            null => $"{asked}: unknown",
            LockOutput.Granted granted => $"{asked}: token {granted.Token}",
            LockOutput.NotAcquired => $"{asked}: not acquired",
            LockOutput.AlreadyHeld => $"{asked}: already held",
            LockOutput.NotHeld => $"{asked}: not held",
            LockOutput.Holder holder => $"{asked}: session {holder.Session}, token {holder.Token}",
            LockOutput.Free => $"{asked}: free",
            _ => $"{asked}: ok",
        };
    }
}
