using Coordinator.Api.Access;
using Coordinator.Api.Health;
using Coordinator.Peers.Gateway;
using Coordinator.Server.Sessions;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Hosts;

/// <summary>The background work that every process performs for the groups of its host.</summary>
/// <param name="sessionLog">Receives the messages about expired sessions.</param>
internal sealed class GroupMaintenance(
    IReadOnlyList<GroupGateway> groups, Task<Guid> clusterId, HttpInterfaceOptions options, ILogger log, ILogger? sessionLog = null) : IAsyncDisposable
{
    private readonly AbandonedSessionExpirer _sessions = new(groups, clusterId, sessionLog ?? log);
    private readonly SecretPrefixRecorder _secrets = new(groups, clusterId, options, log);
    private readonly CapacityMonitor _capacity = new(groups, options.Memory, TimeProvider.System, log);
    private readonly ClusterHealthGauge _health = new(groups, options);

    public async ValueTask DisposeAsync()
    {
        _health.Dispose();
        await _sessions.DisposeAsync();
        await _secrets.DisposeAsync();
        await _capacity.DisposeAsync();
    }
}
