using System.Buffers.Binary;
using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains.Storage;

/// <summary>
/// A row of the table <c>log_batch</c>: entries that were written together. It costs the server little more than a row of one entry.
/// Invariant: its bytes never change. Compaction and a replaced tail narrow the range of indexes that counts.
/// </summary>
/// <param name="Bytes">
/// The index of the first entry in them. Then of each entry term, stamp, checksum, length, type and data. Numbers are big-endian,
/// as the view <c>log_entry</c> reads them.
/// </param>
internal readonly record struct LogBatch(long FirstIndex, long LastIndex, byte[] Bytes)
{
    /// <summary>Stored rows rely on it: compaction looks no further for the row that it cuts into.</summary>
    public const int EntriesMax = 256;

    /// <summary>The row then fits into a page. A longer one is stored in pieces of 2 kB, each a row of its own.</summary>
    private const int BytesMax = 8_000;

    private const int StampAt = 8, ChecksumAt = 16, LengthAt = 20, TypeAt = 24, DataAt = 25;

    /// <summary>As few rows as hold the write's entries. One that is longer than a row should be has one to itself.</summary>
    public static List<LogBatch> Pack(PeerWrite write)
    {
        IReadOnlyList<Entry> entries = write.Entries;
        List<LogBatch> batches = [];
        for (int from = 0, to = 0; from < entries.Count; from = to)
        {
            int length = sizeof(long);
            do
                length += DataAt + entries[to++].Data.Length;
            while (to < entries.Count && to - from < EntriesMax && length + DataAt + entries[to].Data.Length <= BytesMax);

            byte[] bytes = GC.AllocateUninitializedArray<byte>(length);
            BinaryPrimitives.WriteInt64BigEndian(bytes, entries[from].Index);
            for (int i = from, at = sizeof(long); i < to; i++)
                at += Write(bytes.AsSpan(at), write.Key, entries[i]);
            batches.Add(new LogBatch(entries[from].Index, entries[to - 1].Index, bytes));
        }
        return batches;
    }

    /// <summary>The entries that count, each with the checksum that is stored with it. They are not verified here.</summary>
    /// <exception cref="CorruptRowException">The bytes don't hold them.</exception>
    public IEnumerable<(Entry Entry, int Checksum)> Unpack(PeerKey key)
    {
        long index = Bytes.Length >= sizeof(long) ? BinaryPrimitives.ReadInt64BigEndian(Bytes) : long.MaxValue;
        if (index > FirstIndex || FirstIndex > LastIndex)
            throw Damaged(key, FirstIndex);
        for (int at = sizeof(long); index <= LastIndex; index++)
        {
            ReadOnlySpan<byte> rest = Bytes.AsSpan(at);
            int length = rest.Length >= DataAt ? BinaryPrimitives.ReadInt32BigEndian(rest[LengthAt..]) : -1;
            if (length < 0 || length > rest.Length - DataAt)
                throw Damaged(key, Math.Max(index, FirstIndex));
            var entry = new Entry(
                new Term(BinaryPrimitives.ReadInt64BigEndian(rest)), index, (EntryType)rest[TypeAt], Bytes.AsMemory(at + DataAt, length),
                BinaryPrimitives.ReadInt64BigEndian(rest[StampAt..]));
            int checksum = BinaryPrimitives.ReadInt32BigEndian(rest[ChecksumAt..]);
            at += DataAt + length;
            if (index >= FirstIndex)
                yield return (entry, checksum);
        }
    }

    private static int Write(Span<byte> bytes, PeerKey key, in Entry entry)
    {
        BinaryPrimitives.WriteInt64BigEndian(bytes, entry.Term.Value);
        BinaryPrimitives.WriteInt64BigEndian(bytes[StampAt..], entry.Stamp);
        BinaryPrimitives.WriteInt32BigEndian(bytes[ChecksumAt..], RowChecksums.Entry(key, entry));
        BinaryPrimitives.WriteInt32BigEndian(bytes[LengthAt..], entry.Data.Length);
        bytes[TypeAt] = checked((byte)entry.Type);
        entry.Data.Span.CopyTo(bytes[DataAt..]);
        return DataAt + entry.Data.Length;
    }

    private static CorruptRowException Damaged(PeerKey key, long index) => new($"table log_batch, peer {key}, index {index}: not in its row");
}
