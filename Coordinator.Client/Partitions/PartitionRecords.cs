using System.IO.Compression;

namespace Coordinator.Client.Partitions;

/// <summary>Encodes member records and plans. Readers ignore trailing data, so fields can be added.</summary>
internal static class PartitionRecords
{
    private const int MaxDecodedBytes = 4 * 1024 * 1024;

    public static byte[] Encode(MemberRecord member) => Write(writer =>
    {
        writer.Write(member.Id);
        writer.Write(member.Name);
        writer.Write(member.MaxPartitions);
        WriteList(writer, member.Known.Names, writer.Write);
        WriteList(writer, [.. member.Failing.Order()], writer.Write);
    });

    public static byte[] Encode(IReadOnlyDictionary<ulong, string> plan) => Write(writer =>
        WriteList(writer, [.. plan.GroupBy(one => one.Value, one => one.Key).OrderBy(share => share.Key, StringComparer.Ordinal)], share =>
        {
            writer.Write(share.Key);
            WriteList(writer, [.. share.Order()], writer.Write);
        }));

    /// <summary>
    /// Returns the record, or <see langword="null"/> if the key is not a member's. A copied key has no session and
    /// would be a member that never leaves.
    /// </summary>
    public static MemberRecord? DecodeMember(ConfigEntry entry) => entry.SessionId is null ? null : Read(entry.Value, reader => new MemberRecord(
        reader.ReadString(), reader.ReadString(), reader.ReadInt32(), new PartitionSet(ReadList(reader, reader.ReadString)),
        ReadList(reader, reader.ReadUInt64).ToHashSet()));

    /// <summary>Returns the member ID for each partition ID. An unreadable plan counts as empty.</summary>
    public static Dictionary<ulong, string> DecodePlan(ReadOnlyMemory<byte> value) => Read(value, reader =>
    {
        Dictionary<ulong, string> plan = [];
        foreach ((string member, List<ulong> ids) in ReadList(reader, () => (reader.ReadString(), ReadList(reader, reader.ReadUInt64))))
            ids.ForEach(id => plan[id] = member);
        return plan;
    }) ?? [];

    private static void WriteList<T>(BinaryWriter writer, IReadOnlyList<T> items, Action<T> write)
    {
        writer.Write(items.Count);
        foreach (T item in items)
            write(item);
    }

    private static List<T> ReadList<T>(BinaryReader reader, Func<T> read)
    {
        List<T> items = [];
        for (int left = reader.ReadInt32(); left > 0; left--)
            items.Add(read());
        return items;
    }

    private static byte[] Write(Action<BinaryWriter> write)
    {
        using MemoryStream plain = new();
        using BinaryWriter writer = new(plain);
        write(writer);
        byte[] packed = new byte[BrotliEncoder.GetMaxCompressedLength((int)plain.Length)];
        return BrotliEncoder.TryCompress(plain.ToArray(), packed, out int length, quality: 2, window: 22)
            ? packed[..length]
            : throw new InvalidOperationException("The partition record could not be compressed.");
    }

    private static T? Read<T>(ReadOnlyMemory<byte> value, Func<BinaryReader, T> read) where T : class
    {
        byte[] plain = System.Buffers.ArrayPool<byte>.Shared.Rent(MaxDecodedBytes);
        try
        {
            if (!BrotliDecoder.TryDecompress(value.Span, plain, out int length))
                return null;
            using BinaryReader reader = new(new MemoryStream(plain, 0, length));
            return read(reader);
        }
        // The keys are ordinary configuration keys, so another writer can store anything in them.
        catch (Exception e) when (e is IOException or FormatException)
        {
            return null;
        }
        finally
        {
            System.Buffers.ArrayPool<byte>.Shared.Return(plain);
        }
    }
}
