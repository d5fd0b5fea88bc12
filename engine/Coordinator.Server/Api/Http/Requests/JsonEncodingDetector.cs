using System.Text;
using System.Text.Unicode;
using Coordinator.Contracts;
using Microsoft.Net.Http.Headers;

namespace Coordinator.Server.Http;

/// <summary>
/// Detects whether a JSON body is UTF-8 or UTF-16, with or without a byte order mark. The first bytes identify the
/// encoding, because JSON begins with an ASCII character and contains no NUL. The charset in the Content-Type header
/// must be a supported one, but it does not affect decoding.
/// </summary>
internal static class JsonEncodingDetector
{
    private static readonly string[] Charsets = ["utf-8", "utf8", "us-ascii", "ascii", "utf-16", "utf-16le", "utf-16be"];

    /// <summary>Returns whether the charset in the Content-Type is allowed for a JSON body.</summary>
    public static bool IsKnown(MediaTypeHeaderValue type) =>
        !type.Charset.HasValue
        || Charsets.Contains(HeaderUtilities.RemoveQuotes(type.Charset).ToString(), StringComparer.OrdinalIgnoreCase);

    /// <summary>Converts a body to UTF-8.</summary>
    /// <param name="utf8">The text in UTF-8, without a byte order mark.</param>
    /// <returns>Null on success, otherwise the error.</returns>
    public static RequestRejection? Read(ReadOnlyMemory<byte> body, out ReadOnlyMemory<byte> utf8)
    {
        utf8 = body;
        switch (body.Span)
        {
            case [0xFF, 0xFE, 0, 0, ..] or [0, 0, 0xFE, 0xFF, ..]:
                return new RequestRejection(ErrorCode.InvalidRequest, "The request body is encoded as UTF-32, which is not supported. Send UTF-8.");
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
        // The JSON reader validates strings only when they are read, so check the whole body here.
        return Utf8.IsValid(utf8.Span) ? null : new RequestRejection(ErrorCode.InvalidRequest, "The request body is not valid UTF-8.");
    }

    private static RequestRejection? FromUtf16(ReadOnlyMemory<byte> body, bool isBigEndian, out ReadOnlyMemory<byte> utf8)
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
            return new RequestRejection(ErrorCode.InvalidRequest, "The request body appears to be UTF-16 but contains invalid sequences.");
        }
    }
}
