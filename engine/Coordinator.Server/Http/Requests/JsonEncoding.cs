using System.Text;
using System.Text.Unicode;
using Coordinator.Contracts;
using Microsoft.Net.Http.Headers;

namespace Coordinator.Silo.Http;

/// <summary>
/// In which encoding a JSON body came: UTF-8 or UTF-16, with a byte-order mark or without. Its bytes say so without doubt,
/// as JSON begins with an ASCII character and holds no NUL; the charset is only checked.
/// </summary>
internal static class JsonEncoding
{
    private static readonly string[] Charsets = ["utf-8", "utf8", "us-ascii", "ascii", "utf-16", "utf-16le", "utf-16be"];

    /// <summary>Whether such a charset may stand in the Content-Type of a JSON body.</summary>
    public static bool IsKnown(MediaTypeHeaderValue type) =>
        !type.Charset.HasValue
        || Charsets.Contains(HeaderUtilities.RemoveQuotes(type.Charset).ToString(), StringComparer.OrdinalIgnoreCase);

    /// <param name="utf8">The same text in UTF-8, without a mark.</param>
    /// <returns>Null, or what is wrong.</returns>
    public static RequestRefusal? Read(ReadOnlyMemory<byte> body, out ReadOnlyMemory<byte> utf8)
    {
        utf8 = body;
        switch (body.Span)
        {
            case [0xFF, 0xFE, 0, 0, ..] or [0, 0, 0xFE, 0xFF, ..]:
                return new RequestRefusal(ErrorCode.InvalidRequest, "The body is UTF-32: send UTF-8.");
            case [0xEF, 0xBB, 0xBF, ..]:
                utf8 = body[3..];
                break;
            case [0xFF, 0xFE, ..]:
                return FromUtf16(body[2..], isBigEndian: false, out utf8);
            case [0xFE, 0xFF, ..]:
                return FromUtf16(body[2..], isBigEndian: true, out utf8);
            case [not 0, 0, ..]:
                return FromUtf16(body, isBigEndian: false, out utf8);
            case [0, not 0, ..]:
                return FromUtf16(body, isBigEndian: true, out utf8);
        }
        // The reader looks at strings only when they are asked for; whatever is not UTF-8 is found here.
        return Utf8.IsValid(utf8.Span) ? null : new RequestRefusal(ErrorCode.InvalidRequest, "The body is not UTF-8.");
    }

    private static RequestRefusal? FromUtf16(ReadOnlyMemory<byte> body, bool isBigEndian, out ReadOnlyMemory<byte> utf8)
    {
        utf8 = default;
        try
        {
            Encoding utf16 = new UnicodeEncoding(isBigEndian, byteOrderMark: false, throwOnInvalidBytes: true);
            utf8 = Encoding.Convert(utf16, Encoding.UTF8, body.ToArray());
            return null;
        }
        catch (DecoderFallbackException)
        {
            return new RequestRefusal(ErrorCode.InvalidRequest, "The body begins as UTF-16 and is not valid UTF-16.");
        }
    }
}
