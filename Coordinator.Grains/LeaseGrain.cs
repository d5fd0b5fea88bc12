using Coordinator.Contracts;
using Coordinator.GrainApi;
using Orleans;
using Orleans.Concurrency;
using Orleans.Placement;
using ErrorCode = Coordinator.Contracts.ErrorCode;

namespace Coordinator.Grains;

/// <summary>The lease API. A lease needs no session, and its ID is its fencing token.</summary>
[StatelessWorker(1)]
[Reentrant]
[Immovable]
[GrainType("coordinator.lease")]
internal sealed class LeaseGrain(IGrainGateway gateway) : Grain, ILeaseGrain
{
    private string Name => this.GetPrimaryKeyString();

    private ApiGrainRequestSender Requests => new(gateway, Name);

    public async Task<LeaseGrant?> TryAcquireAsync(LeaseRequest request)
    {
        ArgumentNullException.ThrowIfNull(request);
        AcquireLease acquire = new() { Name = Name, Owner = request.Label ?? "", TtlUs = (long)request.Ttl.TotalMicroseconds };
        acquire.Nonce = ApiGrainRequestSender.NonceOf(request.Nonce, acquire);
        CommandResult result = await Requests.ExecuteAsync(new Command { AcquireLease = acquire }, ErrorCode.LockNotAcquired);
        return result.Outcome == Outcome.Granted ? new LeaseGrant(Name, result.Token, request.Ttl) : null;
    }

    public async Task<bool> RenewAsync(LeaseGrant grant)
    {
        ArgumentNullException.ThrowIfNull(grant);
        Requests.CheckGrant(grant.Name);
        Command renew = new() { RenewLease = new() { Name = Name, LeaseId = grant.FencingToken } };
        return (await Requests.ExecuteAsync(renew, ErrorCode.LeaseNotFound)).Error == ErrorCode.Ok;
    }

    public Task ReleaseAsync(LeaseGrant grant)
    {
        ArgumentNullException.ThrowIfNull(grant);
        return Requests.ReleaseAsync(grant);
    }

    public Task<GrantStatus> DescribeAsync() => Requests.DescribeAsync(HoldingKind.Lease);
}
