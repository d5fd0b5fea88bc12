using System.Buffers;
using System.Text;

namespace Coordinator.Client;

/// <summary>
/// Decodes text files as editors and shells save them, in UTF-8 or UTF-16, with or without a byte order mark.
/// </summary>
internal static class TextDecoder
{
    /// <summary>
    /// Decodes the bytes, or returns <see langword="null"/> if they are not valid UTF-8 or UTF-16 text.
    /// </summary>
    public static string? Decode(ReadOnlySpan<byte> bytes)
    {
        (Encoding Encoding, int MarkBytes) found = bytes switch
        {
            [0xEF, 0xBB, 0xBF, ..] => (Utf8(), 3),
            [0xFF, 0xFE, ..] => (Utf16(isBigEndian: false), 2),
            [0xFE, 0xFF, ..] => (Utf16(isBigEndian: true), 2),
            // A settings file starts with an ASCII character and contains no NUL characters. Therefore, if one of the
            // first two bytes is zero, the file is UTF-16.
            [not 0, 0, ..] => (Utf16(isBigEndian: false), 0),
            [0, not 0, ..] => (Utf16(isBigEndian: true), 0),
            _ => (Utf8(), 0),
        };
        try
        {
            string text = found.Encoding.GetString(bytes[found.MarkBytes..]);
            return text.Contains('\0') ? null : text;
        }
        catch (DecoderFallbackException)
        {
            return null;
        }
    }

    /// <summary>Removes the trailing line break that editors and <c>echo</c> append to a file.</summary>
    public static string WithoutLineEnd(string text) =>
        text.EndsWith("\r\n", StringComparison.Ordinal) ? text[..^2] : text.EndsWith('\n') ? text[..^1] : text;

    /// <summary>Returns the one-based line number of the first invalid UTF-8 sequence.</summary>
    public static int LineOfProblem(ReadOnlySpan<byte> bytes)
    {
        int line = 1;
        while (Rune.DecodeFromUtf8(bytes, out Rune character, out int length) == OperationStatus.Done)
        {
            if (character.Value == '\n')
                line++;
            bytes = bytes[length..];
        }
        return line;
    }

    private static UTF8Encoding Utf8() => new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    private static UnicodeEncoding Utf16(bool isBigEndian) => new(isBigEndian, byteOrderMark: false, throwOnInvalidBytes: true);
}
