using Coordinator.Contracts;
using Coordinator.GrainApi;
using Orleans;
using Orleans.Concurrency;
using Orleans.Placement;
using ErrorCode = Coordinator.Contracts.ErrorCode;

namespace Coordinator.Grains;

/// <summary>The lock API. Invariant: each grant has its own session, whose TTL is the grant's TTL.</summary>
[StatelessWorker(1)]
[Reentrant]
[Immovable]
[GrainType("coordinator.lock")]
internal sealed class LockGrain(IGrainGateway gateway) : Grain, ILockGrain
{
    private string Name => this.GetPrimaryKeyString();

    private ApiGrainRequestSender Requests => new(gateway, Name);

    public async Task<LockGrant?> TryAcquireAsync(LockRequest request, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request);
        ApiGrainRequestSender.CheckWait(request.Wait);
        Command acquire = new() { AcquireLock = new() { Name = Name, WaitUs = (long)request.Wait.TotalMicroseconds, Label = request.Label ?? "" } };
        await Requests.OpenSessionAsync(acquire, request.Nonce, request.Ttl);
        CommandResult result;
        try
        {
            result = await WaitAsync(acquire, request.Ttl, cancellationToken);
        }
        catch (CoordinatorGrainException e) when (!ApiGrainRequestSender.IsTransient(e.Code))
        {
            await CancelWaitAsync(acquire.SessionId);
            throw;
        }
        LockGrant grant = new(Name, result.Token, request.Ttl, acquire.SessionId);
        // The wait has used part of the TTL, and the stored result of a retry can predate a forced release.
        if (result.Outcome == Outcome.Granted && await RenewAsync(grant))
            return grant;
        await Requests.CloseSessionAsync(acquire.SessionId);
        cancellationToken.ThrowIfCancellationRequested();
        return null;
    }

    public async Task<bool> RenewAsync(LockGrant grant)
    {
        ArgumentNullException.ThrowIfNull(grant);
        Requests.CheckGrant(grant.Name);
        if (!await Requests.KeepAliveAsync(grant.SessionId))
            return false;
        // A session outlives a forced release of its lock.
        QueryAnswer session = await Requests.QueryAsync(new Query { GetSession = new() { SessionId = grant.SessionId } }, ErrorCode.SessionNotFound);
        return session.Sessions.SelectMany(found => found.Holdings).Any(held => held.Token == grant.FencingToken);
    }

    public Task ReleaseAsync(LockGrant grant)
    {
        ArgumentNullException.ThrowIfNull(grant);
        Requests.CheckGrant(grant.Name);
        return Requests.CloseSessionAsync(grant.SessionId);
    }

    public Task<GrantStatus> DescribeAsync() => Requests.DescribeAsync(HoldingKind.Lock);

    /// <summary>Executes an acquire, and keeps its session alive while it waits.</summary>
    private async Task<CommandResult> WaitAsync(Command acquire, TimeSpan ttl, CancellationToken cancellationToken)
    {
        Task<CommandResult> acquiring = Requests.ExecuteAsync(acquire, ErrorCode.LockNotAcquired);
        // If a keep-alive fails first, the caller receives that failure instead.
        acquiring.Ignore();
        while (true)
        {
            await ((Task)acquiring).WaitAsync(ttl / 3, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            if (acquiring.IsCompleted)
                return await acquiring;
            if (cancellationToken.IsCancellationRequested)
            {
                await CancelWaitAsync(acquire.SessionId);
                throw new OperationCanceledException(cancellationToken);
            }
            await Requests.KeepAliveAsync(acquire.SessionId);
        }
    }

    /// <summary>Closes the session unless the lock was granted, because a retry might hold that grant.</summary>
    private async Task CancelWaitAsync(long sessionId)
    {
        Command cancel = new() { SessionId = sessionId, CancelWait = new() { RequestId = ApiGrainRequestSender.RequestId } };
        if (await Requests.ExecuteAsync(cancel, ErrorCode.NotWaiting, ErrorCode.LockNotAcquired, ErrorCode.SessionNotFound) is { Outcome: not Outcome.Granted })
            await Requests.CloseSessionAsync(sessionId);
    }
}
