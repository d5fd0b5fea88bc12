using Orleans.Configuration;

namespace Coordinator.Providers.Orleans.Keys;

/// <summary>
/// The key layout of an application. Reminders belong to the service and outlive its clusters. Membership and grain
/// directories belong to one cluster.
/// </summary>
internal sealed class ApplicationKeys(string keyPrefix, ClusterOptions application)
{
    private readonly string _service = $"{keyPrefix}/{KeySegment.Of(application.ServiceId)}";

    public string Reminders => $"{_service}/reminders/";

    public string Members => MembersOf(application.ClusterId);

    public string MembersOf(string clusterId) => $"{Cluster(clusterId)}/members/";

    public string Directory(string name) => $"{Cluster(application.ClusterId)}/directories/{KeySegment.Of(name)}/";

    private string Cluster(string clusterId) => $"{_service}/clusters/{KeySegment.Of(clusterId)}";
}
