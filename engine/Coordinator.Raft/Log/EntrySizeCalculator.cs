using System.Numerics;

namespace Coordinator.Raft.Log;

/// <summary>Computes the size of entries for size limits, either as payload only or as encoded size.</summary>
/// <remarks>
/// The encoded size matches etcd's Protobuf encoding, so that limits take effect at the same entry as in etcd. It
/// counts a tag and a varint for each of type, term and index, and a length before the data. A timestamp adds a tag and
/// 8 bytes.
/// </remarks>
internal static class EntrySizeCalculator
{
    public static long Encoded(in Entry entry) =>
        2
        + 1 + VarintBytes(entry.Term.Value)
        + 1 + VarintBytes(entry.Index)
        + (entry.Data.Length == 0 ? 0 : 1 + VarintBytes(entry.Data.Length) + entry.Data.Length)
        + (entry.Stamp == 0 ? 0 : 9);

    public static long Encoded(ReadOnlySpan<Entry> entries)
    {
        long bytes = 0;
        foreach (ref readonly Entry entry in entries)
        {
            bytes += Encoded(entry);
        }

        return bytes;
    }

    public static long Payload(ReadOnlySpan<Entry> entries)
    {
        long bytes = 0;
        foreach (ref readonly Entry entry in entries)
        {
            bytes += entry.Data.Length;
        }

        return bytes;
    }

    private static int VarintBytes(long value) => (BitOperations.Log2((ulong)value | 1) / 7) + 1;
}
