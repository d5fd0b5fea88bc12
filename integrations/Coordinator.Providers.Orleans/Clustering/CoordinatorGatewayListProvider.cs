using System.Net;
using Coordinator.Client;
using Coordinator.Client.Telemetry;
using Coordinator.Providers.Orleans.Keys;
using Orleans.Messaging;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Clustering;

/// <summary>
/// Provides an Orleans client with the list of gateway silos. While Coordinator is unavailable, reads fail and the
/// client continues to use the gateways that it knows.
/// </summary>
internal sealed class CoordinatorGatewayListProvider(CoordinatorClient client, OrleansKeyLayout application, TimeSpan maxStaleness)
    : IGatewayListProvider
{
    private readonly MembershipTableKeys _keys = new(application.Members);

    public TimeSpan MaxStaleness => maxStaleness;

    public bool IsUpdatable => true;

    public async Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken)
    {
        RequestTracing.Suppress();
        List<Uri> gateways = [];
        await foreach (ConfigEntry entry in client.Configuration.ListAsync(_keys.Rows, cancellationToken: cancellationToken)
            .ConfigureAwait(false))
        {
            MembershipEntryRow row = CoordinatorMembershipTable.RowOf(entry);
            SiloAddress silo = SiloAddress.FromParsableString(row.Silo);
            if (row is { Status: SiloStatus.Active, GatewayPort: not 0 })
                gateways.Add(SiloAddress.New(new IPEndPoint(silo.Endpoint.Address, row.GatewayPort), silo.Generation).ToGatewayUri());
        }
        return gateways;
    }

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public Task<IList<Uri>> GetGateways() => GetGatewaysAsync(default);
}
