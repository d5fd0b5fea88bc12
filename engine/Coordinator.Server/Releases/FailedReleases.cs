using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Silo.Access;

namespace Coordinator.Silo.Releases;

/// <summary>
/// Drops releases that instances can't run with. The instances themselves may have no right to write settings, and whoever has released them may be gone.
/// What several silos drop at once is dropped once.
/// </summary>
internal static class FailedReleases
{
    /// <summary>The cluster's own.</summary>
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
                // What an instance says is no proof: only a release that is there, and is not live for all, is dropped.
                if (ResourceName.Problem(one.Key) is not null || !ReleaseNames.IsRelease(one.Key)
                    || await store.GetAsync(one.Key, limit.Token) is not { } entry || StoredRelease.Read(entry) is not { State: ReleaseState.Out } release
                    || release.Id != one.Id)
                {
                    continue;
                }
                await new ReleaseFlow(store, TimeProvider.System).DropAsync(release.Prefix, release.Id, one.Reason, isPublishedToo: false, limit.Token);
                log.ReleaseDropped(release.Id, release.Prefix, one.Reason);
            }
            // The leader's silo tells of it again.
            catch (Exception e) when (e is CoordinatorException || (e is OperationCanceledException && !abandoned.IsCancellationRequested))
            {
                log.ReleaseNotDropped(one.Id, e.Message);
            }
        }
    }
}
