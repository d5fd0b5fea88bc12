using Orleans.Configuration;

namespace Coordinator.Providers.Orleans.Keys;

/// <summary>
/// The layout of an Orleans application's keys in Coordinator. Reminders are stored per Orleans service ID and outlive
/// individual Orleans clusters. Membership and grain directories are stored per Orleans cluster ID.
/// </summary>
internal sealed class OrleansKeyLayout(string keyPrefix, ClusterOptions application)
{
    private readonly string _service = $"{keyPrefix}/{KeySegmentEncoder.Of(application.ServiceId)}";

    public string Reminders => $"{_service}/reminders/";

    public string Members => MembersOf(application.ClusterId);

    public string MembersOf(string clusterId) => $"{Cluster(clusterId)}/members/";

    public string Directory(string name) => $"{Cluster(application.ClusterId)}/directories/{KeySegmentEncoder.Of(name)}/";

    private string Cluster(string clusterId) => $"{_service}/clusters/{KeySegmentEncoder.Of(clusterId)}";
}
