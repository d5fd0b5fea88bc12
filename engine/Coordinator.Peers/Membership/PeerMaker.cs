using System.Buffers;
using System.Security.Cryptography;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Makes a peer at one location, and runs it, before the leader proposes it as a member (rule 1). Invariants: its storage
/// id is random and of this database only; one nonce makes one peer, however often the request is repeated; nothing that is
/// stored of another peer is touched.
/// </summary>
internal sealed class PeerMaker(IPeerStorageLocation location, ILogger log)
{
    /// <summary>Called by one at a time.</summary>
    /// <param name="id">The group's next; none: only what the nonce has made before is told.</param>
    public async Task<PeerMade> MakeAsync(PeerId id, PeerPurpose purpose, CancellationToken cancellationToken)
    {
        try
        {
            return await TryMakeAsync(id, purpose, cancellationToken);
        }
        catch (Exception e) when (DatabaseConnections.IsFault(e))
        {
            HostLog.PeerNotMade(log, new PeerKey(location.Group, id), e);
            return Refused(
                ErrorCode.OutcomeUnknown,
                $"The database cannot be used now: {location.Title}. The peer may or may not be made. It is safe to repeat.");
        }
    }

    private async Task<PeerMade> TryMakeAsync(PeerId id, PeerPurpose purpose, CancellationToken cancellationToken)
    {
        var nonce = new Guid(purpose.Nonce.Span, bigEndian: true);
        IReadOnlyList<PeerAddition> additions =
            await location.Storage.ReadAdditionsAsync(location.Group, cancellationToken);
        if (additions.FirstOrDefault(addition => addition.Nonce == nonce) is { } known)
            return await KnownAsync(known, purpose, cancellationToken);
        if (id.IsNone)
            return new PeerMade();
        // The leader first finishes an addition that was cut short here.
        if (location.IsMade(id))
            return Refused(ErrorCode.PeerChangeInProgress);
        if (location.Other(purpose) is { } other)
            return Refused(ErrorCode.PeerChangeRefused, $"{location.Title} has peer {other} of the group: it has one at most.");
        return await StoreAsync(
            new PeerAddition(
                new PeerKey(location.Group, id), new Guid(RandomNumberGenerator.GetBytes(CommandRules.StorageIdBytes)), nonce,
                purpose.StaysLearner, new PeerId(purpose.Replaces)),
            cancellationToken);
    }

    private async Task<PeerMade> KnownAsync(PeerAddition known, PeerPurpose purpose, CancellationToken cancellationToken)
    {
        if (known.StaysLearner != purpose.StaysLearner || known.Replaces.Value != purpose.Replaces)
        {
            return Refused(
                ErrorCode.RequestMismatch, "The nonce was used before, with another \"learner\" or \"replaces\".");
        }
        // An earlier try may have stored it without running it.
        if (await location.Storage.FindPeerAsync(known.Key, cancellationToken) == known.StorageId)
            await location.RunAsync(known, cancellationToken);
        return Made(known);
    }

    private async Task<PeerMade> StoreAsync(PeerAddition addition, CancellationToken cancellationToken)
    {
        var blank = new ArrayBufferWriter<byte>();
        CoordinationState.CreateBlank(location.ClusterId, location.Group).WriteSnapshot(blank);
        await location.PrepareAsync(addition.Key, addition.StorageId, cancellationToken);
        try
        {
            await location.AddAsync(
                joins => location.Storage.AddPeerAsync(
                    addition.Key, addition.StorageId, blank.WrittenMemory, addition, cancellationToken, joins),
                cancellationToken);
        }
        catch (PeerExistsException exists) when (exists.StorageId is { } storageId)
        {
            return await TakeAsync(addition with { StorageId = storageId }, cancellationToken);
        }
        await location.RunAsync(addition, cancellationToken);
        return Made(addition);
    }

    /// <summary>
    /// The rows have an id that no member has had yet, so an earlier try made them and was cut short, or its outcome is
    /// unknown. If they say what the peer was for, that addition is finished; otherwise they serve the present one.
    /// </summary>
    private async Task<PeerMade> TakeAsync(PeerAddition addition, CancellationToken cancellationToken)
    {
        HostLog.PeerIsThere(log, addition.Key, addition.StorageId);
        PeerAddition? earlier = (await location.Storage.ReadAdditionsAsync(location.Group, cancellationToken))
            .FirstOrDefault(one => one.Key == addition.Key && one.StorageId == addition.StorageId);
        if (earlier is null)
            await location.Storage.WriteAdditionAsync(addition, cancellationToken);
        await location.RunAsync(earlier ?? addition, cancellationToken);
        return earlier is null ? Made(addition) : Refused(ErrorCode.PeerChangeInProgress);
    }

    private static PeerMade Made(PeerAddition addition) => new()
    {
        PeerId = addition.Key.Peer.Value,
        StorageId = ByteString.CopyFrom(addition.StorageId.ToByteArray()),
    };

    internal static PeerMade Refused(ErrorCode code, string? message = null) =>
        new() { Error = code, Message = message ?? ErrorText.Of(code) };
}
