using System.Collections.Concurrent;
using Coordinator.Client.Connection;
using Coordinator.Grains;
using Coordinator.Server.Orleans;
using Orleans.Runtime;
using SiloStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Server.Instances.Streams;

/// <summary>
/// Determines whether this instance's client can use a stream to the primary instance, and opens such streams. A stream
/// outlives this silo, and is closed when its primary instance is declared dead. If this silo is declared dead, the
/// connector keeps working until the next silo adopts its streams. This type is thread-safe.
/// </summary>
internal sealed class PrimaryStreamConnector : ISiloStatusListener, IDisposable
{
    /// <summary>The host in the endpoint of a stream. It is a placeholder, and the path is the silo address.</summary>
    public const string Host = "primary-instance";

    private readonly SiloTlsCertificateManager _keys;
    private readonly OrleansRaftGroup _group;
    private readonly RemotePeerReports _reports;
    private readonly LocalSiloCapabilityReporter _limits;
    private readonly PeerDatabases _databases;
    private readonly ISiloStatusOracle _silos;
    private volatile ConcurrentDictionary<StreamToPrimaryInstance, SiloAddress> _open = [];
    private volatile Route _route = new(Changes: -1, Endpoint: null, Primary: null);
    private volatile Route? _override;
    private volatile Route? _survivor;
    private volatile bool _isDisposed;

    public PrimaryStreamConnector(
        SiloTlsCertificateManager keys, OrleansRaftGroupList groups, RemotePeerReports reports, LocalSiloCapabilityReporter limits, PeerDatabases databases,
        ISiloStatusOracle silos)
    {
        _keys = keys;
        (_group, _reports, _limits, _databases) = (groups[0], reports, limits, databases);
        _silos = silos;
        silos.SubscribeToSiloStatusEvents(this);
    }

    /// <inheritdoc cref="Client.Machine.ILocalServer.Route"/>
    public string? Endpoint => Find().Endpoint;

    /// <summary>The primary instance, if it is another instance and accepts a stream from this one.</summary>
    public SiloAddress? Primary => Find().Primary;

    /// <summary>Whether <see cref="FallbackPrimaryLocator"/> supplies the route, because grain calls stall.</summary>
    public bool IsOverridden => _override is not null;

    /// <summary>Whether the route comes from <see cref="RouteToSurvivor"/>.</summary>
    public bool HasSurvivor => _survivor is not null;

    /// <summary>Opens a stream to the current primary instance.</summary>
    /// <inheritdoc cref="StreamToPrimaryInstance(TimeSpan, Action, Action{StreamToPrimaryInstance})"/>
    public IMessageSocket Open(TimeSpan maxStall, Action stalled, CancellationToken aborted) =>
        Open(Primary ?? throw new IOException("No primary instance is known to accept a stream."), maxStall, stalled, aborted);

    /// <summary>Takes over the streams of this instance's previous silo. Call it before opening a stream.</summary>
    public void Adopt(PrimaryStreamConnector previous)
    {
        _open = previous._open;
        if (previous.HasSurvivor)
            previous._keys.Own.Dispose();
        Abort(primary => _silos.GetApproximateSiloStatus(primary) is SiloStatus.Dead or SiloStatus.None);
    }

    /// <summary>Routes to another active instance, if there is one, because this silo was declared dead.</summary>
    /// <remarks>
    /// The new primary instance might be unknown here, or not yet active. Any instance is sufficient, because each one
    /// accepts streams and forwards their requests.
    /// </remarks>
    public void RouteToSurvivor()
    {
        SiloAddress? known = _route.Primary;
        SiloAddress[] others = [.. _silos.GetActiveSilos().Where(silo => !silo.Equals(_silos.SiloAddress))];
        if (others.Length == 0)
            return;
        _keys.KeepsCertificate = true;
        // Prefer the known primary instance, so that the client keeps a working stream.
        _survivor = RouteTo(known is not null && Array.IndexOf(others, known) >= 0 ? known : others[0], changes: -1);
    }

    /// <summary>Routes to the given instance and closes all other streams. Null restores the reported route.</summary>
    public void Override(SiloAddress? primary)
    {
        if (primary is null || _silos.GetApproximateSiloStatus(primary).IsTerminating())
        {
            _override = null;
            return;
        }
        _override = RouteTo(primary, changes: -1);
        Abort(other => !other.Equals(primary));
    }

    public void SiloStatusChangeNotification(SiloAddress updatedSilo, SiloStatus status)
    {
        if (status == SiloStatus.Dead)
            Abort(updatedSilo.Equals);
    }

    public void Dispose()
    {
        _isDisposed = true;
        _silos.UnSubscribeFromSiloStatusEvents(this);
    }

    /// <summary>Opens a stream to the given instance.</summary>
    public StreamToPrimaryInstance Open(SiloAddress primary, TimeSpan maxStall, Action stalled, CancellationToken aborted)
    {
        StreamToPrimaryInstance stream = new(maxStall, stalled, closed => _open.TryRemove(closed, out _));
        try
        {
            // Register the stream before the check, so that a concurrent change cannot be missed.
            _open[stream] = primary;
            if ((_isDisposed && !HasSurvivor) || _silos.IsDeadSilo(primary))
                throw new IOException("This instance or the primary instance has left the cluster.");
            // A dead silo closes its database connections.
            stream.Connect(primary.Endpoint, _keys, _limits.StreamGreeting.Span, aborted, HasSurvivor ? null : _databases.SharedConnections);
            return stream;
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    private void Abort(Func<SiloAddress, bool> isAffected)
    {
        foreach ((StreamToPrimaryInstance stream, SiloAddress primary) in _open)
        {
            if (isAffected(primary))
                stream.Abort();
        }
    }

    // The client asks before each batch of requests, so the route is cached until the leader may have changed.
    private Route Find()
    {
        if (_survivor is { } survivor)
            return survivor;
        if (_override is { } found && _group.Gateway.Leader() is null)
            return _route = found;
        long changes = _group.Gateway.Changes;
        if (_route is var known && known.Changes == changes)
            return known;
        if (_group.Gateway.Leader() is not null)
            return _route = new Route(changes, "", null);
        // A primary instance with a starved thread pool sends no reports, but still accepts streams.
        if (_group.FindServingSilo() is not { } primary || _reports.FactsOf(primary) is not { } facts)
            return _route = known.Primary is { } last && !_silos.IsDeadSilo(last) ? known with { Changes = changes } : new Route(changes, null, null);
        return _route = facts.StreamGreeting is { IsEmpty: false } greeting && greeting == _limits.StreamGreeting
            ? RouteTo(primary, changes)
            : new Route(changes, "", null);
    }

    private static Route RouteTo(SiloAddress primary, long changes) => new(changes, $"http://{Host}/{primary.ToParsableString()}", primary);

    private sealed record Route(long Changes, string? Endpoint, SiloAddress? Primary);
}
