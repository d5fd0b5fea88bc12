using System.Net;
using Coordinator.Grains.Orleans;
using Coordinator.Installation;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Before Orleans reads the list of silos: declares those dead that are listed as active and have ended, and finds out whether this
/// silo and those that live reach each other. A silo that starts has to reach all that are listed: after a crash of the whole
/// cluster it would otherwise wait for minutes. Invariant: a refused connection alone ends nobody, since a firewall refuses too,
/// and 127.0.0.1 means another machine here.
/// </summary>
internal sealed partial class DeadSiloCleanup(
    IMembershipTable table, SiloSigns signs, ILocalSiloDetails own, PreviousSilo previous, TimeProvider time, ILoggerFactory loggers)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private const int Attempts = 5;

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Far longer than a process takes to end that no longer listens.</summary>
    private static readonly TimeSpan EndMax = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = loggers.CreateLogger("Coordinator");

    /// <summary>This silo listens by then, and has not read the table yet.</summary>
    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(DeadSiloCleanup), ServiceLifecycleStage.RuntimeServices, DeclareAsync, _ => Task.CompletedTask);

    private async Task DeclareAsync(CancellationToken cancellationToken)
    {
        await table.InitializeMembershipTableAsync(true, cancellationToken);
        MembershipTableData listed = await table.ReadAllAsync(cancellationToken);
        SiloAddress[] active = [.. listed.Members.Select(member => member.Item1)
            .Where(member => member.Status == SiloStatus.Active && !member.SiloAddress.Equals(own.SiloAddress))
            .Select(member => member.SiloAddress)];
        SiloAddress? before = previous.Find(own.SiloAddress);
        bool[] isDead = await Task.WhenAll(active.Select(async silo => silo.Equals(before) || await IsDeadAsync(silo, cancellationToken)));
        bool areDeclared = true;
        foreach (SiloAddress dead in active.Zip(isDead).Where(silo => silo.Second).Select(silo => silo.First))
            areDeclared &= await DeclareAsync(dead, cancellationToken);
        // Whoever dies before leaves the same to the next.
        if (areDeclared)
            previous.Replace(own.SiloAddress);
    }

    /// <summary>Others may change the table at the same time: whoever finds it changed reads it again.</summary>
    /// <returns>False: others were quicker each time.</returns>
    private async Task<bool> DeclareAsync(SiloAddress dead, CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            MembershipTableData listed = await table.ReadAllAsync(cancellationToken);
            if (listed.TryGet(dead) is not { Item1: { Status: not SiloStatus.Dead } entry, Item2: var tag })
                return true;
            entry.AddSuspector(own.SiloAddress, time.GetUtcNow().UtcDateTime);
            entry.Status = SiloStatus.Dead;
            if (!await table.UpdateRowAsync(entry, tag, listed.Version.Next(), cancellationToken))
                continue;
            SiloFoundDead(_logger, dead.ToString());
            return true;
        }
        return false;
    }

    /// <summary>Watches a silo that refuses connections, until it is certain what it is.</summary>
    /// <returns>False: it is reached, or silent, which Orleans finds out itself; or it is no member any more.</returns>
    /// <exception cref="StartupException">It lives, and they don't reach each other.</exception>
    private async Task<bool> IsDeadAsync(SiloAddress silo, CancellationToken cancellationToken)
    {
        for (long startedAt = time.GetTimestamp(); ; await Task.Delay(LookInterval, time, cancellationToken))
        {
            if (signs.HasEnded(silo) == true)
                return true;
            // Where this silo listens, it would reach itself.
            if (!silo.Endpoint.Equals(own.SiloAddress.Endpoint) && !await SiloEndpoint.IsDesertedAsync(silo.Endpoint, cancellationToken))
            {
                if (IsReachedBy(silo))
                    return false;
                // One that is only listed, as in a copy of another cluster's database, keeps nobody out.
                if (signs.Lives(silo))
                    throw NotReached(own.SiloAddress, silo);
            }
            else if (signs.Lives(silo) || (signs.HasEnded(silo) == false && time.GetElapsedTime(startedAt) > EndMax))
            {
                throw NotReached(silo, own.SiloAddress);
            }

            if (signs.IsSilent(silo))
                return true;
            MembershipTableData listed = await table.ReadAllAsync(cancellationToken);
            if (listed.TryGet(silo) is not { Item1.Status: SiloStatus.Active })
                return false;
        }
    }

    /// <summary>A silo on another machine does not reach a loopback address of this one. Who names no process may be on this one.</summary>
    private bool IsReachedBy(SiloAddress silo) => !IPAddress.IsLoopback(own.SiloAddress.Endpoint.Address)
        || IPAddress.IsLoopback(silo.Endpoint.Address) || !signs.IsElsewhere(silo);

    private static StartupException NotReached(SiloAddress silo, SiloAddress by) => new(
        ExitCode.AddressUnavailable,
        $"Silo {silo.Endpoint} and silo {by.Endpoint} are to be one cluster, and the second does not reach the first"
        + (IPAddress.IsLoopback(silo.Endpoint.Address)
            ? ": only its own machine does at that address. Start it with one that the others reach: --listen http://ADDRESS:PORT, or "
              + "Coordinator:Orleans:Endpoint."
            : ", which lives: a firewall may refuse the connection, or another machine has the same address. Open the port, or start it "
              + "with an address that the others reach (Coordinator:Orleans:Endpoint)."));

    [LoggerMessage(1007, LogLevel.Information, "Silo {Silo} was still listed as active, and has ended: it is dead")]
    private static partial void SiloFoundDead(ILogger logger, string silo);
}
