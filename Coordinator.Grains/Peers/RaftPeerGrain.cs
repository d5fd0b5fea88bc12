using System.Diagnostics.CodeAnalysis;
using Coordinator.Contracts;
using Coordinator.Replica;
using Google.Protobuf;
using Orleans;
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Placement;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// The address of a peer in the Orleans cluster. Calls go to the inbox of the peer's loop, which runs outside Orleans'
/// scheduler. Invariant: nothing here waits for the peer or its database, so neither delays a call or an activation.
/// </summary>
[Reentrant]
[KeepAlive]
[Immovable]
[GrainType(PeerStorageLocations.GrainTypeName)]
[GrainDirectory(OrleansGroups.ProviderName)]
[PeerPlacement]
[SuppressMessage("Reliability", "CA1001", Justification = "The token source has no timer or wait handle.")]
internal sealed class RaftPeerGrain(OrleansGroups silo) : Grain, IRaftPeerGrain
{
    private readonly PartAssembler _parts = new();
    private readonly CancellationTokenSource _moving = new();
    private OrleansGroup? _group;
    private HostedPeer? _peer;

    private HostedPeer Peer => _peer ?? throw new InvalidOperationException("The grain is not active.");

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        string text = this.GetPrimaryKeyString();
        if (PeerStorageLocations.ParseKey(text) is not { } key || silo.Find(key) is not { } group)
            throw new ArgumentException($"There is no peer {text}.");
        IGrainContext context = GrainContext;
        // No I/O here: an activation may take 30 s at most, and a database may be unavailable for longer.
        _group = group;
        _peer = group.StartHosting(
            key,
            why => context.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, why)),
            to =>
            {
                context.Migrate(new Dictionary<string, object> { [IPlacementDirector.PlacementHintKey] = to });
                _moving.Cancel();
            });
        _ = _peer.StopAfterAsync(context.Deactivated);
        return Task.CompletedTask;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        // Safety does not depend on this wait: the epoch of another activation fences this one off. Null: there is no such peer.
        _peer?.DisposeAsync().AsTask().WaitAsync(cancellationToken) ?? Task.CompletedTask;

    public Task ReceiveAsync(byte[] envelope)
    {
        Take(envelope);
        return Task.CompletedTask;
    }

    public Task<bool> ReceivePartAsync(long sender, long number, int part, int parts, byte[] bytes)
    {
        if (!Peer.Runs)
            return Task.FromResult(false);
        if (_parts.Add(sender, number, part, parts, bytes) is { } whole)
            return Task.FromResult(Take(whole));
        return Task.FromResult(true);
    }

    public async Task<byte[]> AskAsync(byte[] request, CancellationToken abandoned)
    {
        ForwardedRequest parsed = ForwardedRequest.Parser.ParseFrom(request);
        // Orleans moves a grain only after its calls have ended, and a request that another peer of this silo serves can
        // wait without limit, such as a standby candidate.
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(abandoned, _moving.Token);
        CancellationToken token = ended.Token;
        try
        {
            // Outside the grain's scheduler: many requests may wait here at the same time.
            ForwardedAnswer answer = await silo.Forwarded.ServeAsync(
                parsed.Number, () => Task.Run(() => _group!.Gateway.AnswerForwardedAsync(parsed, token), token));
            return answer.ToByteArray();
        }
        catch (OperationCanceledException) when (_moving.IsCancellationRequested)
        {
            return ForwardedAnswers.Failed(Contracts.ErrorCode.OutcomeUnknown, "The peer moved to another server while the request was open.").ToByteArray();
        }
    }

    /// <summary>
    /// Others ask for this when the peer runs nowhere. It may have stopped here to move to another silo, and Orleans has not moved the grain: then
    /// the grain ends, and is placed anew.
    /// </summary>
    public Task BeginAsync()
    {
        if (_group!.FindHosted(Peer.Key.Peer) != Peer)
            GrainContext.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, "Its peer has stopped."));
        return Task.CompletedTask;
    }

    private bool Take(byte[] bytes)
    {
        if (EnvelopeCodec.Decode(bytes, out string? problem) is { } envelope
            && (problem = WrongAddress(envelope)) is null)
        {
            return Peer.TryPost(envelope);
        }

        _group!.Dropped(Peer.Key, problem!);
        return false;
    }

    private string? WrongAddress(Envelope envelope) =>
        envelope.Group == Peer.Key.Group && envelope.To == Peer.Key.Peer
            ? null
            : $"It is for peer {envelope.Group}/{envelope.To.Value}.";
}
