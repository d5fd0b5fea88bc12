using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coordinator.Api.Access;
using Coordinator.Api.Http.Requests;
using Coordinator.Contracts;
using Coordinator.Peers.Status;

namespace Coordinator.Api.Http.Responses;

/// <summary>
/// Writes HTTP responses. Each response has one JSON object as its body, and headers that identify the Raft group and
/// the log position of the data.
/// </summary>
internal static class HttpResponseWriter
{
    /// <summary>
    /// The header that carries a Raft log index. In a response, it is the index of the state that was read or written.
    /// In a read request, it is the highest index that the caller has seen.
    /// </summary>
    public const string IndexHeader = "X-Raft-Index";

    // HTML escaping is off so that non-ASCII names stay readable. This is safe because responses are never embedded in
    // a web page.
    public static readonly JsonWriterOptions WriterOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static Task WriteAsync<T>(
        HttpContext context, JsonTypeInfo<T> type, T value, int status = StatusCodes.Status200OK, string contentType = "application/json")
    {
        ArrayBufferWriter<byte> buffer = new(512);
        using (Utf8JsonWriter json = new(buffer, WriterOptions))
            JsonSerializer.Serialize(json, value, type);
        buffer.Write("\n"u8);
        context.Response.StatusCode = status;
        context.Response.ContentType = contentType;
        return WriteBodyAsync(context, buffer.WrittenMemory);
    }

    public static async Task WriteBodyAsync(HttpContext context, ReadOnlyMemory<byte> body)
    {
        HttpResponse response = context.Response;
        SetSecurityHeaders(response.Headers);
        response.ContentLength = body.Length;
        if (context.Request.Method == HttpMethods.Head)
            return;

        // The web server copies each write, so a large value would otherwise be in memory once for every reader.
        const int PieceBytes = 32 * 1024;
        if (body.Length <= PieceBytes)
        {
            await response.Body.WriteAsync(body, context.RequestAborted);
            return;
        }

        for (int start = 0; start < body.Length; start += PieceBytes)
        {
            if (!await TryWriteAsync(context, body[start..Math.Min(start + PieceBytes, body.Length)]))
                return;
        }
    }

    /// <summary>Writes a part of a large response, for whose memory other responses might be waiting.</summary>
    /// <returns>False if the client was disconnected because it stopped reading.</returns>
    public static async Task<bool> TryWriteAsync(HttpContext context, ReadOnlyMemory<byte> piece)
    {
        using CancellationTokenSource timeout = new(ClientApiServiceResolver.OptionsOf(context).StreamWriteTimeout, ClientApiServiceResolver.TimeOf(context));
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, context.RequestAborted);
        try
        {
            await context.Response.Body.WriteAsync(piece, either.Token);
            return true;
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            context.Abort();
            return false;
        }
    }

    /// <summary>
    /// Sets headers that prevent browsers from executing a response as a web page with this silo's origin. Stored
    /// configuration values are untrusted, whatever their content type.
    /// </summary>
    public static void SetSecurityHeaders(IHeaderDictionary headers)
    {
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "default-src 'none'; sandbox; frame-ancestors 'none'";
        headers.CacheControl = "no-store";
    }

    public static void SetPositionHeaders(HttpContext context, Position? position)
    {
        if (position is not null)
            SetPositionHeaders(context, position.Group, position.Term, position.Index, position.Revision);
    }

    public static void SetPositionHeaders(HttpContext context, GroupStatus status) =>
        SetPositionHeaders(context, status.Group, status.Term, status.PublicIndex, status.Revision);

    public static void SetHeader(HttpContext context, string header, long value) =>
        context.Response.Headers[header] = value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Returns the formatter for the session ids of the Raft group that produced a response.</summary>
    public static SessionIdFormat SessionsOf(this ValidatingGateway gateway, Position? position) =>
        new(gateway.Groups, position?.Group ?? 0);

    /// <inheritdoc cref="SessionsOf(ValidatingGateway,Position?)"/>
    /// <param name="fields">The fields of a request whose session id identifies the group.</param>
    public static SessionIdFormat SessionsOf(this ValidatingGateway gateway, RequestFields fields) =>
        new(gateway.Groups, fields.RequestedGroup ?? 0);

    private static void SetPositionHeaders(HttpContext context, int group, long term, long index, long revision)
    {
        SetHeader(context, "X-Coordinator-Group", group);
        SetHeader(context, "X-Raft-Term", term);
        SetHeader(context, IndexHeader, index);
        SetHeader(context, "X-Coordinator-Revision", revision);
    }
}
