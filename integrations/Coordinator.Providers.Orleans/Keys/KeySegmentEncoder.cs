using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace Coordinator.Providers.Orleans.Keys;

/// <summary>
/// Encodes any text, such as a cluster or grain ID, as one key segment. Different texts get different segments. Stored
/// data is located through this encoding, so it must never change.
/// </summary>
internal static class KeySegmentEncoder
{
    /// <summary>
    /// The maximum segment size in UTF-8 bytes. Five such segments and the longest prefix fit within the key size
    /// limit.
    /// </summary>
    public const int MaxBytes = 160;

    private const int ReadableLength = 64;

    public static string Of(string? text)
    {
        text ??= "";
        StringBuilder segment = new(text.Length);
        for (int i = 0; i < text.Length; i++)
        {
            if (char.IsHighSurrogate(text[i]) && i + 1 < text.Length && char.IsLowSurrogate(text[i + 1]))
                segment.Append(text[i]).Append(text[++i]);
            else if (text[i] is '/' or '%' or '\uFFFD' || char.IsControl(text[i]) || char.IsSurrogate(text[i]) || IsOfDots(text))
                segment.Append(CultureInfo.InvariantCulture, $"%{(int)text[i]:X4}");
            else
                segment.Append(text[i]);
        }
        string escaped = segment.Length == 0 ? "%" : segment.ToString();
        return Encoding.UTF8.GetByteCount(escaped) <= MaxBytes ? escaped : Shortened(text);
    }

    private static bool IsOfDots(string text) => text is "." or "..";

    // Escaped text never contains "%-", so a shortened segment cannot collide with an escaped one.
    private static string Shortened(string text)
    {
        string hash = Convert.ToHexStringLower(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())));
        char[] readable = [.. text.Take(ReadableLength).Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-')];
        return $"{new string(readable)}%-{hash}";
    }
}
