using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Coordinator.Contracts;

namespace Coordinator.DistributedLock;

/// <summary>
/// Maps any string to a valid Coordinator name, leaving valid names unchanged. All processes that share a lock must
/// agree on the mapping, so it must never change.
/// </summary>
internal static class LockNameEncoder
{
    private const int ReadableLength = 64;

    public static string Of(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (ResourceName.Problem(name) is null)
            return name;
        // Hash the UTF-16 code units, so that strings that differ only in invalid surrogates get different names.
        string hash = Convert.ToHexStringLower(SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan())));
        char[] readable = [.. name.Take(ReadableLength).Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-')];
        return $"{new string(readable)}-{hash}";
    }
}
