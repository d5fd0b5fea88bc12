using System.Security.Cryptography;
using Coordinator.Contracts;
using Coordinator.Server.Links;
using Google.Protobuf;

namespace Coordinator.Silo.Links;

/// <summary>
/// The listening side of the handshake between two silos. It authenticates the connecting silo. <see cref="SiloLink"/>
/// then decides whether to accept the connection, and that decision is called the verdict.
/// </summary>
internal sealed class HandshakeListener(LinkContext context)
{
    /// <summary>Authenticates the connecting silo.</summary>
    /// <returns>
    /// The handshake result, or null if the silo was rejected. In that case, the rejection has already been sent and
    /// logged.
    /// </returns>
    public async Task<HandshakeResult?> ShakeHandsAsync(HandshakeSocket socket, string remote, CancellationToken deadline)
    {
        (LinkFrame? frame, byte[] helloMessage, string? problem) = await socket.ReceiveAsync(deadline);
        if (frame?.Hello is not { } hello)
        {
            problem ??= $"Expected a hello at the start of the link, but received {frame?.BodyCase}.";
            return await RefuseAsync(socket, remote, null, (LinkRefusal.BadHandshake, problem), deadline);
        }
        if (HandshakeRules.Check(hello, context) is { Refusal: not LinkRefusal.Accepted } refusal)
            return await RefuseAsync(socket, remote, hello.FromSilo, refusal, deadline);

        byte[] challengeMessage = await socket.SendAsync(new LinkFrame { Challenge = NewChallenge() }, deadline);
        LinkProofs proofs = new(context.Options.Secret, helloMessage, challengeMessage);
        (frame, _, problem) = await socket.ReceiveAsync(deadline);
        if (frame?.Proof is not { } proof)
        {
            problem ??= $"Expected a proof in response to the challenge, but received {frame?.BodyCase}.";
            return await RefuseAsync(socket, remote, hello.FromSilo, (LinkRefusal.BadHandshake, problem), deadline);
        }
        if (SecretProblem(proofs, proof, hello.FromSilo) is { } difference)
        {
            LinkProofs accepted = proofs.With(context.Options.AcceptedSecret);
            if (!IsAccepted(accepted, proof))
                return await RefuseAsync(socket, remote, hello.FromSilo, (LinkRefusal.WrongSecret, difference), deadline);
            // The connecting silo used the second accepted secret. Use that secret to authenticate the rest of the
            // handshake and the link's messages.
            proofs = accepted;
        }
        return new HandshakeResult(socket.Socket, hello.FromSilo, hello.Process, hello.Purpose, proofs, IsDialer: false);
    }

    /// <summary>Sends an authenticated silo the decision to accept or reject its connection.</summary>
    public async Task SendVerdictAsync(HandshakeResult handshake, (LinkRefusal Refusal, string Message) verdict, string remote,
        CancellationToken deadline)
    {
        LinkVerdict told = new() { Refusal = verdict.Refusal, Message = verdict.Message };
        told.Proof = ByteString.CopyFrom(handshake.Proofs.OfVerdict(told));
        if (verdict.Refusal != LinkRefusal.Accepted)
            Log(remote, handshake.Silo, verdict);
        await new HandshakeSocket(handshake.Socket).SendAsync(new LinkFrame { Verdict = told }, deadline);
    }

    private bool IsAccepted(LinkProofs proofs, LinkProof given)
    {
        LinkOptions own = context.Options;
        return !own.AcceptedSecret.IsEmpty && LinkProofs.AreSame(proofs.OfDialer(), given.Proof)
            && IsSameExactly(proofs, own.AcceptedSecret, own.ExactAcceptedSecret, given);
    }

    // Accept a missing ExactProof. Silos of earlier versions send a proof only for the UTF-8 text form of the secret,
    // not for its exact bytes.
    private static bool IsSameExactly(LinkProofs proofs, ReadOnlyMemory<byte> text, ReadOnlyMemory<byte> exact, LinkProof given) =>
        given.ExactProof.IsEmpty || LinkProofs.AreSame(proofs.With(exact.IsEmpty ? text : exact).OfDialer(), given.ExactProof);

    private string? SecretProblem(LinkProofs proofs, LinkProof given, string caller)
    {
        LinkOptions own = context.Options;
        if (!LinkProofs.AreSame(proofs.OfDialer(), given.Proof))
        {
            return SecretDifference.Find(own.Secret, secret => LinkProofs.AreSame(proofs.With(secret).OfDialer(), given.Proof)) is { } found
                ? $"The cluster secrets differ only in formatting: server {caller} has the secret with {found.Callers}, but server {own.SiloId} has it with {found.Own}. Write it identically on all servers, preferably in a file (Coordinator:Cluster:SecretFile)."
                : "The connecting server's proof does not match the cluster secret.";
        }

        return IsSameExactly(proofs, own.Secret, own.ExactSecret, given)
            ? null
            : $"The secrets of server {caller} and server {own.SiloId} differ in bytes that are not valid UTF-8.";
    }

    private LinkChallenge NewChallenge() => new()
    {
        ProtocolVersion = LinkLimits.ProtocolVersion,
        ClusterName = context.Options.ClusterName,
        ClusterId = context.ClusterId,
        Silo = context.Options.SiloId,
        Process = context.Process,
        Challenge = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(LinkLimits.ChallengeBytes)),
    };

    private async Task<HandshakeResult?> RefuseAsync(HandshakeSocket socket, string remote, string? silo,
        (LinkRefusal Refusal, string Message) refusal, CancellationToken deadline)
    {
        Log(remote, silo, refusal);
        LinkVerdict told = new() { Refusal = refusal.Refusal, Message = refusal.Message };
        await socket.SendAsync(new LinkFrame { Verdict = told }, deadline);
        return null;
    }

    // The silo id comes from an unauthenticated caller, so log it only if it is the id of a configured silo.
    private void Log(string remote, string? silo, (LinkRefusal Refusal, string Message) refusal)
    {
        string known = context.Options.Peers.Any(peer => peer.SiloId == silo) ? silo! : "(unknown)";
        if (context.RefusedCallerLogLimiter.Allows(known, refusal.Refusal))
            context.Log.RefusedCaller(remote, known, refusal.Refusal, refusal.Message);
    }
}
