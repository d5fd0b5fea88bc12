using System.Text;

namespace Coordinator.Contracts;

/// <summary>
/// Maps the name of a resource or key to the Raft group that stores it. The mapping hashes the name's namespace, which
/// is the part before the first '/', or the whole name if it has no '/'.
/// </summary>
/// <remarks>
/// All silos and clients must agree on the mapping for the lifetime of a cluster, so the algorithm must never change.
/// </remarks>
internal static class GroupOfName
{
    private const ulong OffsetBasis = 14_695_981_039_346_656_037;
    private const ulong Prime = 1_099_511_628_211;

    /// <summary>Returns the group of a name, from 0 to <paramref name="groups"/> - 1.</summary>
    /// <param name="name">A valid name of any kind of resource.</param>
    /// <param name="groups">The number of groups in the cluster, at least 1.</param>
    public static int Of(string name, int groups)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(groups, 1);
        return groups == 1 ? 0 : (int)(Hash(Namespace(name)) % (ulong)groups);
    }

    /// <summary>
    /// Returns the group of all names that start with a prefix, or <see langword="null"/> if those names can be in
    /// several groups.
    /// </summary>
    /// <param name="prefix">The prefix. If it contains a '/', it includes the complete namespace.</param>
    /// <param name="groups">The number of groups in the cluster, at least 1.</param>
    public static int? OfPrefix(string prefix, int groups) =>
        groups == 1 || prefix.Contains('/') ? Of(prefix, groups) : null;

    private static ReadOnlySpan<char> Namespace(string name)
    {
        int slash = name.IndexOf('/');
        return slash < 0 ? name : name.AsSpan(0, slash);
    }

    // FNV-1a over the UTF-8 bytes, followed by the MurmurHash3 finalizer. FNV alone distributes the low bits of short
    // names poorly.
    private static ulong Hash(ReadOnlySpan<char> text)
    {
        Span<byte> bytes = stackalloc byte[Limits.NameBytesMax];
        int length = Encoding.UTF8.GetBytes(text, bytes);
        ulong hash = OffsetBasis;
        foreach (byte b in bytes[..length])
            hash = (hash ^ b) * Prime;
        hash ^= hash >> 33;
        hash *= 0xff51_afd7_ed55_8ccd;
        hash ^= hash >> 33;
        hash *= 0xc4ce_b9fe_1a85_ec53;
        return hash ^ (hash >> 33);
    }
}
