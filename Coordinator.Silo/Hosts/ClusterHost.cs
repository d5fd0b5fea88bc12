using System.Net.Sockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Storage;
using Coordinator.Installation;
using Coordinator.Silo.Access;
using Coordinator.Silo.Hosting;
using Coordinator.Silo.Links;
using LinkOptions = Coordinator.Silo.Links.LinkOptions;

namespace Coordinator.Silo.Hosts;

/// <summary>
/// A silo's part of the groups in this process, over its own PostgreSQL, and links with the other silos. Answers
/// HTTP from the beginning, and native clients as soon as it knows its cluster.
/// </summary>
internal sealed class ClusterHost : SiloHost
{
    private readonly ClusterOptions _options;
    private readonly string _connectionString;
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILogger _logger;
    private SiloGroups _groups = null!;
    private SiloLinks _links = null!;
    private Task _joining = Task.CompletedTask;
    private Guid _clusterId;

    private ClusterHost(ClusterOptions options, string connectionString, ILogger logger)
    {
        _options = options;
        _connectionString = connectionString;
        _logger = logger;
    }

    protected override IReadOnlyList<GroupGateway> Gateways => _groups.Gateways;

    protected override Welcome? Welcome =>
        _clusterId == Guid.Empty ? null : new Welcome { ClusterId = _clusterId.ToString(), SiloId = _options.SiloId };

    public override bool IsReady => _clusterId != Guid.Empty && _groups.IsReady;

    public override Task Failed => _failed.Task;

    public override TimeSpan? ClockOffset => _options.Silos.Where(silo => silo.Id != _options.SiloId)
        .Select(silo => _links.StatusOf(silo.Id).ClockOffset).MaxBy(offset => offset?.Duration());

    /// <param name="restore">What a new cluster is made of, the same on all silos; null: of nothing.</param>
    /// <param name="certificate">What the other silos are shown over TLS; null: the links go without.</param>
    /// <param name="serve">Called now, and again when there is more for <see cref="SiloHost.Configure"/> to put in.</param>
    /// <exception cref="StartupException">The database or the links' address cannot be used.</exception>
    public static async Task<ClusterHost> StartAsync(
        string connectionString, CoordinatorOptions options, ClusterRestore? restore, ServerCertificate? certificate, Action<SiloHost> serve,
        ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        ClusterHost host = new(options.Cluster!, connectionString, loggers.CreateLogger("Coordinator"));
        try
        {
            host._groups = await SiloGroups.OpenAsync(
                host.GroupOptions(options.ToServerOptions(), restore), host.Transport(serve), TimeProvider.System, loggers, cancellationToken);
            host._links = new SiloLinks(host.OptionsOfLinks(options.Certificate, certificate), host.Handlers(), TimeProvider.System, loggers);
            await host._links.StartAsync(cancellationToken);
        }
        catch (Exception e)
        {
            await host.DisposeAsync();
            if ((e is IOException or SocketException ? host.LinksRefused(e) : ToStartupException(e, connectionString)) is { } explained)
                throw explained;
            throw;
        }
        serve(host);
        host._joining = host.JoinAsync();
        return host;
    }

    public override void RenewSecretKeys(IReadOnlyList<ReadOnlyMemory<byte>> keys) => _groups.RenewSecretKey(SecretKey.IdOfFirst(keys));

    public void RenewLinkSecrets(ClusterOptions options) => _links.RenewSecrets(links => WithSecrets(links, options));

    public override async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _joining;
        if (_groups is not null)
            await _groups.HandOverAsync();
        // The links' end tells the others that this silo is gone; nothing of the peers' is to be sent after it stops.
        if (_groups is not null)
            await _groups.DisposeAsync();
        if (_links is not null)
            await _links.DisposeAsync();
        _stopping.Dispose();
    }

    public override void Tell(SiloReport report) => _groups.Tell(report);

    private async Task JoinAsync()
    {
        try
        {
            await _groups.JoinAsync(_stopping.Token);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // Before it had a peer.
        }
        catch (Exception e)
        {
            _failed.TrySetException(ToStartupException(e, _connectionString) ?? e);
        }
    }

    private SiloGroupOptions GroupOptions(ServerOptions options, ClusterRestore? restore) => new()
    {
        Database = new PeerDatabaseOptions { ConnectionString = _connectionString },
        SiloId = _options.SiloId,
        Silos = [.. _options.Silos.Select(silo => new ClusterMember(silo.Id, silo.Url.GetLeftPart(UriPartial.Authority)))],
        Groups = options.Groups,
        Replica = options.Replica,
        Witness = options.Witness,
        ReplaceLostPeersAfter = _options.ReplaceLostPeersAfter,
        SecretKey = SecretKey.IdOfFirst(options.Interfaces.SecretKeys),
        Restore = restore,
    };

    private ClusterTransport Transport(Action<SiloHost> serve) => new()
    {
        Send = (silo, envelope) => _links.Send(silo, envelope),
        IsUp = silo => _links?.StatusOf(silo).IsUp ?? false,
        AskAsync = (silo, request, abandoned) => _links.AskAsync(silo, request, abandoned),
        Tell = facts => _links.Tell(facts),
        ClusterKnown = clusterId =>
        {
            _links.ClusterId = _clusterId = clusterId;
            serve(this);
        },
    };

    private static LinkOptions WithSecrets(LinkOptions links, ClusterOptions options) => links with
    {
        Secret = options.Secret.Text,
        ExactSecret = options.Secret.Exact,
        AcceptedSecret = options.AcceptedSecret.Text,
        ExactAcceptedSecret = options.AcceptedSecret.Exact,
    };

    private LinkOptions OptionsOfLinks(CertificateOptions? options, ServerCertificate? certificate) => WithSecrets(new()
    {
        SecureListener = certificate is null || !(_options.IsLinkSecured || options!.AcceptsPlaintext)
            ? null
            : listen => TlsListener.Use(listen, () => certificate, options!.AcceptsPlaintext),
        SecureDialer = _options.CertificateAuthority is { } authority ? dialer => TlsDialer.Trust(dialer, authority) : null,
        ClusterName = _options.Name,
        SiloId = _options.SiloId,
        Secret = default,
        Listen = _options.LinkListen,
        Peers = [.. _options.Silos.Where(silo => silo.Id != _options.SiloId).Select(silo => new LinkPeer(silo.Id, silo.Link))],
    }, _options);

    private LinkHandlers Handlers() => new()
    {
        Received = _groups.Received,
        LinkUp = _groups.LinkUp,
        LinkLost = _groups.LinkLost,
        Unreachable = _groups.Unreachable,
        SnapshotFailed = _groups.SnapshotFailed,
        FactsReceived = _groups.FactsReceived,
        Refused = Refused,
        Answer = async call => call.Reply(await _groups.AnswerAsync(call.Request, call.Abandoned)),
    };

    // Another live process is this silo: two of them would fence each other off for ever (rule 27).
    private void Refused(string silo, LinkRefusal refusal, string message)
    {
        if (refusal != LinkRefusal.SiloIdTaken)
            return;
        _logger.SiloIdTaken(_options.SiloId, silo);
        _failed.TrySetException(new StartupException(ExitCode.SiloIdTaken, $"Silo {silo} refused this one: {message}"));
    }

    private StartupException LinksRefused(Exception e) => new(
        ExitCode.AddressUnavailable,
        $"The address {_options.LinkListen} cannot be listened on for the other silos: {e.Message} Choose another one "
        + "(option Coordinator:Cluster:LinkListen, and this silo's Link on all silos).",
        e);
}
