using System.Buffers.Binary;

namespace Coordinator.Contracts;

/// <summary>
/// Marks the nonce of a session that belongs to a .NET client. Every feature level stores the nonce, so a server
/// recognizes such a session even if the group or an earlier version's server could not record its origin.
/// </summary>
/// <remarks>Logs and snapshots contain the mark, so it must not change. The other 96 bits stay random.</remarks>
internal static class ClientSessionNonce
{
    private const uint LastBytes = 0x2E4E4554;

    /// <summary>Overwrites the end of a random nonce with the mark, and returns the nonce.</summary>
    public static byte[] Mark(byte[] nonce)
    {
        BinaryPrimitives.WriteUInt32BigEndian(nonce.AsSpan(CommandRules.NonceBytes - sizeof(uint)), LastBytes);
        return nonce;
    }

    /// <param name="nonce">The nonce as a big-endian number, or null if the session has none.</param>
    public static bool IsMarked(UInt128? nonce) => (nonce & uint.MaxValue) == LastBytes;
}
