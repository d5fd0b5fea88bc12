using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Zones;

/// <summary>Two zones, their hosts, and a database server whose standby is in the other zone.</summary>
/// <remarks>Invariant: a standby is promoted only after the former server has stopped accepting writes.</remarks>
internal sealed class ZoneTopology(SimulatedWorld world, ZoneDatabase database, bool isSynchronous)
{
    /// <summary>The standby and the time of its last commit, or null while it receives every commit.</summary>
    private (ZoneDatabase Server, long SinceUs)? _lagging;
    private bool _isStopped;

    public SimulatedWorld World => world;

    public CallerHistory History { get; } = new();

    public List<ZoneHost> Hosts { get; } = [];

    public int DatabaseZone { get; private set; }

    public bool AreZonesCut { get; private set; }

    public bool IsReplicationCut { get; private set; }

    public long NowUs => world.Events.NowUs;

    /// <summary>Whether the server confirms commits. It waits for a synchronous standby indefinitely.</summary>
    private bool CanCommit => !_isStopped && !(isSynchronous && _lagging is not null);

    /// <summary>Returns the server that a host can use now, or null.</summary>
    public ZoneDatabase? DatabaseOf(ZoneHost host) => CanCommit && !host.IsCutOff && AreConnected(host.Zone, DatabaseZone) ? database : null;

    public bool AreConnected(int zone, int other) => zone == other || !AreZonesCut;

    public void SetLinks(bool areZonesCut, bool isReplicationCut)
    {
        (AreZonesCut, IsReplicationCut) = (areZonesCut, isReplicationCut);
        if (_isStopped)
            return;

        if (areZonesCut || isReplicationCut)
            _lagging ??= (database.CopyToStandby(), NowUs);
        else
            _lagging = null;
    }

    public void StopDatabase() => _isStopped = true;

    /// <summary>Promotes the standby. The new server gets a standby of its own, which starts with all data.</summary>
    public void Promote()
    {
        if (!isSynchronous && _lagging is { } lagging)
            History.Losses.Add(new LostInterval(lagging.SinceUs, NowUs));

        database = _lagging?.Server ?? database.CopyToStandby();
        DatabaseZone = 1 - DatabaseZone;
        _lagging = null;
        _isStopped = false;
        SetLinks(AreZonesCut, IsReplicationCut);
        foreach (ZoneHost host in Hosts)
            host.OnDatabaseReplaced();
    }
}
