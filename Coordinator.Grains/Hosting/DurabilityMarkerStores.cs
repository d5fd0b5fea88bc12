using System.Diagnostics.CodeAnalysis;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Chooses where the durability markers are stored. If possible, every silo can reach that location, because peers move
/// between silos.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "The runner closes the stores after the peers have stopped.")]
internal sealed class DurabilityMarkerStores
{
    private readonly DurabilityMarkerTable? _table;
    private readonly DurabilityMarkerCopyTables? _copies;

    public DurabilityMarkerStores(OrleansGroupOptions options, PeerStorageLocations locations, ILogger log)
    {
        PeerDatabaseOptions database = new()
        {
            ConnectionString = options.ConnectionString,
            Login = options.Login,
            AllowFsyncOff = options.AllowFsyncOff,
            IsCompact = options.IsApplicationInstance,
        };
        if (locations.IsShared)
            _table = new DurabilityMarkerTable(database, isOnSameServer: true, TimeProvider.System, log);
        else
            _copies = new(database, [.. options.Databases.Values], options.DurabilityMarkerFolder, OrleansTables.InstallAsync, TimeProvider.System, log);
        Options = options.DurabilityMarker with
        {
            IsShared = locations.IsShared,
            PeersMove = true,
            Renews = options.RenewsStorage,
            Memory = options.DurabilityMarker.Memory ?? new(),
            Rows = _copies is not null ? _copies.Of : SharedMarker,
            HasVotesOrAcksAsync = _copies is null ? null : _copies.HasVotesOrAcksAsync,
        };
        if (options.TrustStorage)
            PeerHostLogMessages.StorageTrusted(log);

        IDurabilityMarker SharedMarker(PeerKey key, Guid storageId) => options.RenewsStorage
            ? new SinglePeerDurabilityMarker(_table!, key, storageId, options.DurabilityMarkerFolder, log)
            : new SharedDatabaseDurabilityMarker(_table!, key, storageId, options.DurabilityMarkerFolder, log);
    }

    public WitnessOptions Options { get; }

    /// <summary>The connections to the shared database, or null if each peer has its own database.</summary>
    public DatabaseConnectionPool? Connections => _table?.Connections;

    public async Task CloseAsync()
    {
        if (_table is not null)
            await _table.DisposeAsync();
        if (_copies is not null)
            await _copies.DisposeAsync();
    }
}
