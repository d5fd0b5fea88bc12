using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;

namespace Coordinator.Client.Partitions;

/// <summary>An immutable set of partition names in ordinal order, with the ID that plans use for each name.</summary>
internal sealed class PartitionSet
{
    public const int MaxCount = 20_000;

    /// <summary>The maximum total size of the names, which must fit in one value even without compression.</summary>
    public const int MaxBytes = 900_000;

    private HashSet<ulong>? _ids;

    public PartitionSet(IEnumerable<string> names)
    {
        Names = [.. names.Distinct().Order(StringComparer.Ordinal)];
        Ids = [.. Names.Select(IdOf)];
    }

    public static PartitionSet Empty { get; } = new([]);

    public IReadOnlyList<string> Names { get; }

    public IReadOnlyList<ulong> Ids { get; }

    /// <exception cref="ArgumentException">The count is out of range.</exception>
    public static PartitionSet OfCount(int count) => count is >= 0 and <= MaxCount
        ? new(Enumerable.Range(0, count).Select(number => number.ToString(CultureInfo.InvariantCulture)))
        : throw new ArgumentOutOfRangeException(nameof(count), count, $"The partition count must be from 0 to {MaxCount}.");

    /// <exception cref="ArgumentException">A name is invalid, or the names exceed a limit.</exception>
    public static PartitionSet OfNames(string service, IEnumerable<string> names)
    {
        HashSet<string> distinct = [];
        long bytes = 0;
        foreach (string name in names)
        {
            if ((ResourceName.Problem(name) ?? ResourceName.Problem(PartitionedServiceKeyNames.LockOf(service, name))) is { } problem)
                throw new ArgumentException($"'{name}' is not a valid partition name for service '{service}'. {problem}", nameof(names));
            if (distinct.Add(name))
                bytes += Encoding.UTF8.GetByteCount(name);
            if (distinct.Count > MaxCount || bytes > MaxBytes)
                throw new ArgumentException($"Service '{service}' exceeds the limit of {MaxCount} partitions or {MaxBytes} bytes of names.", nameof(names));
        }
        return new PartitionSet(distinct);
    }

    public bool Contains(ulong id) => (_ids ??= [.. Ids]).Contains(id);

    /// <summary>Returns a name's ID. Names with the same ID share a member but still have separate locks.</summary>
    public static ulong IdOf(string name) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));
}
