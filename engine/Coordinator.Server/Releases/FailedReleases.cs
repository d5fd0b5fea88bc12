using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Server.Access;

namespace Coordinator.Server.Releases;

/// <summary>
/// Drops rollouts that application instances cannot run with. The silo does this because the instances may lack write
/// permission and the rollout's author may be gone. Concurrent drops by several silos take effect once.
/// </summary>
internal static class FailedReleases
{
    /// <summary>The identity under which the cluster itself acts.</summary>
    public static readonly Caller Cluster = new(new Identity { Name = "releases", Operator = true });

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    public static async Task DropAsync(CheckedGateway gateway, IEnumerable<FailedRelease> failed, ILogger log, CancellationToken abandoned)
    {
        GatewayReleaseStore store = new(gateway, Cluster);
        foreach (FailedRelease one in failed)
        {
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(abandoned);
            limit.CancelAfter(Patience);
            try
            {
                // An instance's report is not trusted. Drop only a rollout that exists and has not been published to
                // all instances.
                if (ResourceName.Problem(one.Key) is not null || !ReleaseNames.IsRelease(one.Key)
                    || await store.GetAsync(one.Key, limit.Token) is not { } entry || StoredRelease.Read(entry) is not { State: ReleaseState.Out } release
                    || release.Id != one.Id)
                {
                    continue;
                }
                await new ReleaseFlow(store, TimeProvider.System).DropAsync(release.Prefix, release.Id, one.Reason, isPublishedToo: false, limit.Token);
                log.ReleaseDropped(release.Id, release.Prefix, one.Reason);
            }
            // The leader's silo will report the rollout again.
            catch (Exception e) when (e is CoordinatorException || (e is OperationCanceledException && !abandoned.IsCancellationRequested))
            {
                log.ReleaseNotDropped(one.Id, e.Message);
            }
        }
    }
}
