using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Server.Links;

/// <summary>
/// Computes the proofs and link keys of one handshake, as HMAC-SHA256 with the cluster secret over the exact bytes of
/// both opening messages.
/// </summary>
/// <remarks>
/// Those messages contain a fresh challenge from each side, both silo ids, the cluster and the version, so a proof is
/// valid only for this handshake. Each role has its own label, so one side's proof cannot be replayed as the other's.
/// </remarks>
internal sealed class LinkProofs
{
    private readonly ReadOnlyMemory<byte> _secret;
    private readonly byte[] _transcript;

    public LinkProofs(ReadOnlyMemory<byte> secret, ReadOnlySpan<byte> hello, ReadOnlySpan<byte> challenge)
    {
        _secret = secret;
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Append(hash, hello);
        Append(hash, challenge);
        _transcript = hash.GetHashAndReset();
    }

    private LinkProofs(ReadOnlyMemory<byte> secret, byte[] transcript)
    {
        _secret = secret;
        _transcript = transcript;
    }

    /// <summary>Returns the proofs of the same handshake for another secret.</summary>
    public LinkProofs With(ReadOnlyMemory<byte> secret) => new(secret, _transcript);

    public byte[] OfDialer() => Compute("dialer", []);

    /// <summary>
    /// Returns the listener's proof. Rejections are authenticated too, because one kind of rejection terminates the
    /// connecting process.
    /// </summary>
    public byte[] OfVerdict(LinkVerdict verdict) =>
        Compute("listener", new LinkVerdict { Refusal = verdict.Refusal, Message = verdict.Message }.ToByteArray());

    public LinkHmac SealToListener() => new(Compute("key to listener", []));

    public LinkHmac SealToDialer() => new(Compute("key to dialer", []));

    /// <summary>
    /// Compares in constant time, so that the duration does not reveal how much of a guess is correct.
    /// </summary>
    public static bool AreSame(ReadOnlySpan<byte> expected, ByteString given) =>
        CryptographicOperations.FixedTimeEquals(expected, given.Span);

    private byte[] Compute(string role, ReadOnlySpan<byte> more)
    {
        using IncrementalHash hash = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, _secret.Span);
        Append(hash, Encoding.ASCII.GetBytes($"coordinator link {LinkLimits.ProtocolVersion} {role}"));
        Append(hash, _transcript);
        Append(hash, more);
        return hash.GetHashAndReset();
    }

    private static void Append(IncrementalHash hash, ReadOnlySpan<byte> bytes)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, bytes.Length);
        hash.AppendData(length);
        hash.AppendData(bytes);
    }
}
