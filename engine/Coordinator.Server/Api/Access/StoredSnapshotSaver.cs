using System.Buffers;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Recovery;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Server.Access;

/// <summary>Takes a stale snapshot from a server's databases while no local replica can provide one.</summary>
/// <remarks>Invariant: the caller receives a state only if the access policy of that state allows it.</remarks>
/// <param name="read">
/// Reads a group's state without using the given quarantined peers, or throws a <see cref="RecoveryException"/>.
/// </param>
internal sealed class StoredSnapshotSaver(Func<int, IReadOnlyCollection<long>, Task<CoordinationState>> read)
{
    /// <summary>
    /// The error for an access token. Reading the stored tokens would let an unauthenticated caller load the whole
    /// state, and thereby keep the operator from saving it.
    /// </summary>
    public const string TokenNotVerified =
        "This server cannot verify access tokens, because it has no quorum and has not loaded them. Use its operator token.";

    /// <summary>Returns whether the request is for a stale snapshot.</summary>
    public static bool Serves(HttpRequest request) =>
        request.Path.Value?.Split('/') is ["", "v1", "groups", _, "snapshot"] && request.Query["consistency"] == "serializable";

    /// <param name="reject">Creates the result for a caller that the access policy rejects.</param>
    public async Task<SavedGroup> SaveAsync(GroupGateway gateway, Identity caller, Func<QueryAnswer, SavedGroup> reject)
    {
        if (!gateway.SnapshotRequestLimiter.TryTake())
            return new SavedGroup(ErrorCode.SnapshotInProgress, ErrorText.Of(ErrorCode.SnapshotInProgress), null);

        SavedGroup? saved = null;
        try
        {
            long[] quarantined = [.. gateway.GetStatus().Peers.Where(peer => peer.State == "quarantined").Select(peer => peer.PeerId)];
            CoordinationState state = await read(gateway.Group, quarantined);

            QueryAnswer access = state.Query(new Query { Identity = caller, CheckAccess = new CheckAccess { Permission = Permission.Administer } });
            if (access.Error != ErrorCode.Ok)
                return reject(access);

            ArrayBufferWriter<byte> bytes = new();
            state.WriteSnapshot(bytes);
            return saved = new SavedGroup(ErrorCode.Ok, "", SavedState.Of(state, bytes.WrittenMemory), gateway.SnapshotRequestLimiter.Release);
        }
        catch (RecoveryException e)
        {
            string advice = "Use another server, or stop all servers and run coordctl recover plan.";
            return new SavedGroup(ErrorCode.StorageUnavailable, $"This server has no usable data of group {gateway.Group}. {e.Message} {advice}", null);
        }
        finally
        {
            if (saved is null)
                gateway.SnapshotRequestLimiter.Release();
        }
    }
}
