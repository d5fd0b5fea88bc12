namespace Coordinator.Server.Instances;

/// <summary>Ends the attempt of an instance that has followed a <see cref="YieldRequester"/>.</summary>
internal sealed class InstanceYieldedException() : Exception(
    "This instance runs in Development and has left the cluster, because an instance of another environment uses the same database and cannot reach it. "
    + "Use a separate database for development.");
