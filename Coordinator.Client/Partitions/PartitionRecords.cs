using System.IO.Compression;

namespace Coordinator.Client.Partitions;

/// <summary>Encodes member records, plans and names. Readers ignore trailing data, so fields can be added.</summary>
internal static class PartitionRecords
{
    private const int MaxDecodedBytes = 4 * 1024 * 1024;
    private const int NamesPerAddition = 20;

    public static byte[] Encode(MemberRecord member) => Write(writer =>
    {
        writer.Write(member.Id);
        writer.Write(member.Name);
        writer.Write(member.MaxPartitions);
        WriteList(writer, member.Known.Names, writer.Write);
        WriteList(writer, [.. member.Failing.Order()], writer.Write);
        WriteList(writer, [.. member.Unhealthy.Order()], writer.Write);
        WriteList(writer, [.. member.Blocked.Order()], writer.Write);
        writer.Write(member.ServiceIndex);
    });

    public static byte[] EncodeNames(IEnumerable<string> names) => Write(writer =>
    {
        // No string has a negative length, so no version mistakes the value for a member record.
        writer.Write7BitEncodedInt(-1);
        WriteList(writer, [.. names.Order(StringComparer.Ordinal)], writer.Write);
    });

    /// <summary>Returns the names, or <see langword="null"/> if the value is unreadable.</summary>
    public static List<string>? DecodeNames(ReadOnlyMemory<byte> value) =>
        Read(value, reader => reader.Read7BitEncodedInt() == -1 ? ReadList(reader, reader.ReadString) : throw new FormatException());

    /// <summary>Encodes only the new names, so that one new name does not rewrite a long list.</summary>
    /// <returns>Null if the list must be rewritten, because it has lost a name or has gained many.</returns>
    public static byte[]? EncodeAdditions(IReadOnlyCollection<string> written, IReadOnlyCollection<string> current)
    {
        string[] added = [.. current.Except(written)];
        return written.Count + added.Length == current.Count && added.Length * NamesPerAddition < written.Count ? EncodeNames(added) : null;
    }

    /// <summary>Returns the names that were added to a list. Rewriting a list supersedes its additions.</summary>
    public static List<string> DecodeAdditions(ConfigEntry list, ConfigEntry? additions) =>
        additions?.ModifyRevision > list.ModifyRevision ? DecodeNames(additions.Value) ?? [] : [];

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
    public static MemberRecord? DecodeMember(ConfigEntry entry, ConfigEntry? additions) => entry.SessionId is null ? null : Read(entry.Value, reader =>
    {
        MemberRecord member = new(
            reader.ReadString(), reader.ReadString(), reader.ReadInt32(),
            new PartitionSet([.. ReadList(reader, reader.ReadString), .. DecodeAdditions(entry, additions)]), ReadIds());
        return reader.BaseStream.Position == reader.BaseStream.Length
            ? member
            : member with { Unhealthy = ReadIds(), Blocked = ReadIds(), ServiceIndex = reader.ReadInt32(), ReadsAdditions = true };

        HashSet<ulong> ReadIds() => [.. ReadList(reader, reader.ReadUInt64)];
    });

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
