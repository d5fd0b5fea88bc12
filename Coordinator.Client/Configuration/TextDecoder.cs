using System.Text;
using System.Text.Unicode;

namespace Coordinator.Client.Configuration;

/// <summary>Decodes UTF-8 text, or text in the encoding that its byte order mark specifies.</summary>
internal static class TextDecoder
{
    /// <summary>Completes an error message that begins with the name of a file or value that is not text.</summary>
    public const string NotText = "is not valid UTF-8, or UTF-16 with a byte order mark";

    /// <summary>Decodes the bytes, or returns <see langword="null"/> if they are invalid or contain NUL.</summary>
    public static string? Decode(ReadOnlySpan<byte> bytes)
    {
        // The server decodes every written value, and the reader is slow for binary data.
        bool mightHaveWideEncoding = bytes is [0 or 0xFE or 0xFF, ..];
        if (!mightHaveWideEncoding && !Utf8.IsValid(bytes))
            return null;

        using StreamReader reader = new(new MemoryStream(bytes.ToArray()), bufferSize: Math.Clamp(bytes.Length, 1, 4096));
        string text = reader.ReadToEnd();

        // The reader replaces invalid bytes with U+FFFD, so only valid text is encoded back to the same bytes.
        Encoding encoding = reader.CurrentEncoding;
        ReadOnlySpan<byte> content = bytes.StartsWith(encoding.Preamble) ? bytes[encoding.Preamble.Length..] : bytes;
        bool isValid = content.SequenceEqual(encoding.GetBytes(text));
        return isValid && !text.Contains('\0') ? text : null;
    }

    /// <summary>Removes the trailing line break that editors and <c>echo</c> append to a file.</summary>
    public static string WithoutLineEnd(string text) =>
        text.EndsWith("\r\n", StringComparison.Ordinal) ? text[..^2] : text.EndsWith('\n') ? text[..^1] : text;
}
