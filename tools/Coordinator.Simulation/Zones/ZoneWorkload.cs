using Coordinator.Contracts;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Zones;

/// <summary>
/// The callers on one host. They keep taking a lock, a long lease and long job runs, and keep writing. A holder relies
/// on a grant for one TTL from when it sent the last confirmed renewal (safety rule 13).
/// </summary>
/// <param name="longTtlUs">The TTL of the leases, and of the sessions that run jobs.</param>
internal sealed class ZoneWorkload(ZoneTopology zones, ZoneHost host, long longTtlUs, Prng random)
{
    private const long Second = 1_000_000;
    private const long LockTtlUs = 10 * Second;
    private const long JobPeriodMs = 40_000;
    private const string Name = "orders";
    private const string JobName = "report";

    public void Start(long longGrantsFromUs)
    {
        host.Process.Start(WriteAsync);
        host.Process.Start(() => RunSessionsAsync(LockTtlUs, TakeLockAsync));
        host.Process.Schedule(Math.Max(0, longGrantsFromUs - zones.NowUs), () =>
        {
            host.Process.Start(TakeLeasesAsync);
            host.Process.Start(() => RunSessionsAsync(longTtlUs, RunJobAsync));
        });
    }

    private Task PauseAsync() => host.Process.DelayAsync(random.Between(Second / 2, 3 * Second));

    private async Task WriteAsync()
    {
        ZoneClient client = new(host, random.Fork());
        while (true)
        {
            await PauseAsync();
            long requestedUs = zones.NowUs;
            if (await client.TryExecuteAsync(new Command { PutConfig = new() { Key = Name, Value = client.CreateNonce() } }) is { Error: ErrorCode.Ok } result)
                zones.History.Writes.Add(new ObservedWrite(host.Name, result.Revision, requestedUs, zones.NowUs));
        }
    }

    private async Task TakeLeasesAsync()
    {
        ZoneClient client = new(host, random.Fork());
        while (true)
        {
            await PauseAsync();
            Validity validity = new(zones.NowUs, longTtlUs);
            CommandResult result = await client.ExecuteAsync(
                new Command { AcquireLease = new() { Name = Name, Owner = host.Name, TtlUs = longTtlUs, Nonce = client.CreateNonce() } });
            if (result.Outcome != Outcome.Granted)
                continue;

            await HoldAsync(
                new ObservedGrant(GrantKind.Lease, Name, host.Name, result.Token, longTtlUs, validity.SentUs, zones.NowUs, zones.NowUs), validity,
                async () => (await client.TryExecuteAsync(new Command { RenewLease = new() { Name = Name, LeaseId = result.Token } }))?.Error);
            await client.ExecuteAsync(new Command { ReleaseLease = new() { Name = Name, LeaseId = result.Token } });
        }
    }

    private async Task RunSessionsAsync(long ttlUs, Func<Session, Task> work)
    {
        ZoneClient client = new(host, random.Fork());
        while (true)
        {
            Validity validity = new(zones.NowUs, ttlUs);
            CommandResult created = await client.ExecuteAsync(new Command { CreateSession = new() { Nonce = client.CreateNonce(), TtlUs = ttlUs } });
            Session session = new(client, created.SessionId, validity);
            while (zones.NowUs < validity.UntilUs)
            {
                await work(session);
                await PauseAsync();
                await RenewAsync(validity, session.KeepAliveAsync);
            }

            await session.ExecuteAsync(new Command { EndSession = new EndSession() });
        }
    }

    private Task TakeLockAsync(Session session) =>
        AcquireAndHoldAsync(session, GrantKind.Lock, new AcquireLock { Name = Name, WaitUs = random.Chance(0.5) ? 0 : 3 * Second });

    private async Task RunJobAsync(Session session)
    {
        if (session.JobVersion == 0)
            session.JobVersion = (await session.ExecuteAsync(new Command { PutJob = new() { Name = JobName, Schedule = $"every {JobPeriodMs} ms" } })).Token;

        long nowMs = zones.World.UnixMs;
        StartRun run = new() { DueUnixMs = nowMs / JobPeriodMs * JobPeriodMs, ScheduleVersion = session.JobVersion, AsOfUnixMs = nowMs };
        await AcquireAndHoldAsync(session, GrantKind.JobRun, new AcquireLock { Name = JobName, Value = JobRules.RunValue, Run = run });
    }

    private async Task AcquireAndHoldAsync(Session session, GrantKind kind, AcquireLock acquire)
    {
        long requestedUs = zones.NowUs;
        CommandResult result = await session.ExecuteAsync(new Command { AcquireLock = acquire });
        if (result.Outcome != Outcome.Granted || zones.NowUs >= session.Validity.UntilUs)
            return;

        ObservedGrant grant = new(kind, acquire.Name, host.Name, result.Token, session.Validity.TtlUs, requestedUs, zones.NowUs, zones.NowUs)
        {
            Run = acquire.Run is { } run ? $"due at {run.DueUnixMs}" : null,
        };
        await HoldAsync(grant, session.Validity, session.KeepAliveAsync);
        RunResult? outcome = kind == GrantKind.JobRun ? new RunResult { Outcome = RunOutcome.Succeeded } : null;
        await session.ExecuteAsync(new Command { ReleaseLock = new() { Name = acquire.Name, Token = result.Token, Result = outcome } });
    }

    /// <summary>
    /// Works under a grant. Some holders die with their host. The others are separate programs, which continue for as
    /// long as the grant is valid.
    /// </summary>
    private async Task HoldAsync(ObservedGrant grant, Validity validity, Func<Task<ErrorCode?>> renew)
    {
        IList<ObservedGrant> grants = zones.History.Grants;
        int index = grants.Count;
        grants.Add(grant);
        long endUs = zones.NowUs + random.Below(grant.TtlUs);
        bool outlivesHost = random.Chance(0.5);
        while (zones.NowUs < Math.Min(endUs, validity.UntilUs))
        {
            grants[index] = grant with { EndedUs = outlivesHost ? Math.Min(endUs, validity.UntilUs) : zones.NowUs };
            await host.Process.DelayAsync(Second / 2);
            if (zones.NowUs - validity.SentUs > validity.TtlUs / 4)
                await RenewAsync(validity, renew);
        }

        grants[index] = grant with { EndedUs = Math.Min(grants[index].EndedUs, zones.NowUs) };
    }

    private async Task RenewAsync(Validity validity, Func<Task<ErrorCode?>> renew)
    {
        long sentUs = zones.NowUs;
        ErrorCode? result = await renew();
        if (result == ErrorCode.Ok && zones.NowUs < validity.UntilUs)
            validity.SentUs = sentUs;
        else if (result is not null)
            validity.SentUs = long.MinValue / 2;
    }

    private sealed class Validity(long sentUs, long ttlUs)
    {
        public long SentUs { get; set; } = sentUs;

        public long TtlUs => ttlUs;

        public long UntilUs => SentUs + ttlUs;
    }

    private sealed class Session(ZoneClient client, long id, Validity validity)
    {
        public Validity Validity => validity;

        public long JobVersion { get; set; }

        public Task<ErrorCode?> KeepAliveAsync() => client.KeepAliveAsync(id);

        public Task<CommandResult> ExecuteAsync(Command command) => client.ExecuteInSessionAsync(id, command);
    }
}
