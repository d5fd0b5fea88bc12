using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Describes or changes a group's peers outside any session. The request is resent unchanged after a lost connection,
/// because every change is safe to retry.
/// </summary>
internal sealed class ClusterOperation(ClusterRequest request) : Operation
{
    public ClusterRequest Request { get; } = request;

    public bool IsChange => Request.RequestCase is not (ClusterRequest.RequestOneofCase.Describe
        or ClusterRequest.RequestOneofCase.ReportInstance or ClusterRequest.RequestOneofCase.FindInstances);

    public override bool IsAnsweredSoon => !IsChange;
}
