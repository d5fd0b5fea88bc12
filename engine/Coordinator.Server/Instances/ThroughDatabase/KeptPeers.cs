using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Peers;
using Coordinator.Replica;

namespace Coordinator.Server.Instances;

/// <summary>
/// The peers that run in this instance while it is the primary. They are hosted as in the embedded host.
/// </summary>
internal sealed class KeptPeers : IAsyncDisposable
{
    private readonly SiloStatusPublisher _publisher;
    private readonly Action<SiloFacts> _tell;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly WitnessTable _witnesses;

    private KeptPeers(SiloGroups groups, WitnessTable witnesses, Action<SiloFacts> tell)
    {
        Groups = groups;
        _witnesses = witnesses;
        _tell = tell;
        _publisher = new SiloStatusPublisher(groups, Tell, TimeProvider.System);
        groups.Hosted.OnGroupChanged = _publisher.GroupChanged;
        foreach (SiloGroup group in groups.Groups)
            _publisher.GroupChanged(group.Group);
        _publisher.Start();
    }

    public SiloGroups Groups { get; }

    /// <summary>
    /// Completes with the reason when a peer cannot continue here, for example because another process has taken it
    /// over.
    /// </summary>
    public Task<string> Ended => _ended.Task;

    /// <summary>Starts the peers.</summary>
    /// <param name="tell">Receives the peers' facts whenever they change. It must not block.</param>
    /// <exception cref="GroupStartException">The peers cannot run here.</exception>
    public static async Task<KeptPeers> StartAsync(SiloGroupOptions options, Action<SiloFacts> tell, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        ILogger log = loggers.CreateLogger("Coordinator.InApplication.KeptPeers");
        WitnessTable witnesses = new(options.Database, isOfItsOwnServer: true, TimeProvider.System, log);
        string? folder = options.Witness.Folder;
        // As with direct connections, a peer recovers automatically if its database has lost data.
        SiloGroupOptions renewing = options with
        {
            Witness = options.Witness with
            {
                Renews = true,
                Rows = (key, storageId) => new RenewableWitness(witnesses, key, storageId, folder, log),
            },
        };
        try
        {
            return new KeptPeers(await SiloGroups.StartAsync(renewing, TimeProvider.System, loggers, cancellationToken), witnesses, tell);
        }
        catch
        {
            await witnesses.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Groups.DisposeAsync();
        await _publisher.DisposeAsync();
        await _witnesses.DisposeAsync();
    }

    private void Tell(SiloFacts facts)
    {
        _tell(facts);
        if (Groups.Groups.SelectMany(group => group.Peers).FirstOrDefault(peer => peer.Status.Service == ServiceState.Stopped || peer.IsToBeRenewed) is { } ended)
            _ended.TrySetResult(ended.Status.Detail ?? "The peer has stopped.");
    }
}
