using System.Security.Cryptography;
using Coordinator.Contracts;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>Names the lock of a fenced grain. Invariant: all versions choose the same name for a grain.</summary>
internal static class GrainLockName
{
    private const int MaxReadableLength = 100;

    public static string Of(GrainId grain)
    {
        string name = $"grain/{grain}";
        if (ResourceName.Problem(name) is null)
            return name;
        // Escaping would not shorten a long key, and could produce the key of another grain.
        string hash = Convert.ToHexStringLower(SHA256.HashData([.. grain.Type.AsSpan(), 0, .. grain.Key.AsSpan()]));
        return $"grain/{Readable($"{grain.Type}")}/{Readable($"{grain.Key}")}~{hash}";
    }

    private static string Readable(string text) =>
        string.Concat(text.Take(MaxReadableLength).Select(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' ? c : '_'));
}
