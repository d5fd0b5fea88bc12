using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Tests.Guarantees.Work;

/// <summary>A resource that admits one holder, with the public calls that acquire it.</summary>
internal sealed class ContestedResource(ContestedResource.GrantKind kind)
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);
    public static readonly TimeSpan DefaultTtl = new CoordinatorClientOptions().SessionTtl;

    public enum GrantKind
    {
        Lock,
        Semaphore,
        Election,
        Lease,
        JobRun,
    }

    public string Name { get; } = $"shop/{kind}/{Guid.NewGuid():N}";

    public HoldingKind Kind => kind == GrantKind.JobRun ? HoldingKind.Lock : Enum.Parse<HoldingKind>($"{kind}");

    /// <summary>Whether the cluster queues a request for this resource. Otherwise, a caller must poll.</summary>
    public bool HasQueue => kind is not (GrantKind.Lease or GrantKind.JobRun);

    public async Task<Grant> AcquireAsync(CoordinatorClient client)
    {
        Grant? grant = await TryAcquireAsync(client);
        await UntilAsync(async () => (grant ??= await TryAcquireAsync(client)) is not null, $"{Name} is granted");
        return grant!;
    }

    private async Task<Grant?> TryAcquireAsync(CoordinatorClient client)
    {
        if (kind == GrantKind.Lease)
        {
            LeaseHandle? lease = await client.Leases.TryAcquireAsync(Name, "owner", DefaultTtl);
            return lease is null ? null : new Grant(lease, lease.FencingToken, SessionId: 0, lease.LostToken, CancellationToken.None);
        }

        HoldingHandle? handle = kind switch
        {
            GrantKind.Lock => await client.Locks.AcquireAsync(Name, WaitTimeout),
            GrantKind.Semaphore => await client.Semaphores.AcquireAsync(Name, limit: 1, permits: 1, WaitTimeout),
            GrantKind.Election => await client.Elections.CampaignAsync(Name, "candidate", WaitTimeout),
            _ => await TryStartRunAsync(client),
        };
        return handle is null ? null : new Grant(handle, handle.FencingToken, handle.SessionId, handle.LostToken, handle.ReleaseRequested);
    }

    private async Task<JobRun?> TryStartRunAsync(CoordinatorClient client)
    {
        long schedule = await client.Jobs.PutOnceAsync(new PutJob { Name = Name, Schedule = "1h" }, CancellationToken.None);
        StartRun run = new() { ScheduleVersion = schedule, DueUnixMs = (await client.Jobs.ReadAsync(Name, CancellationToken.None))!.DueAfterUnixMs + 1 };
        try
        {
            return await client.Jobs.TryStartAsync(Name, run, DateTimeOffset.FromUnixTimeMilliseconds(run.DueUnixMs), attempt: 1);
        }
        catch (CoordinatorException e) when (e.Code == ErrorCode.RunNotDue)
        {
            return null;
        }
    }

    public sealed record Grant(IAsyncDisposable Handle, long Token, long SessionId, CancellationToken LostToken, CancellationToken ReleaseRequested);
}
