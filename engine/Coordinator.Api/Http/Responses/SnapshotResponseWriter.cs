using Coordinator.Api.Access;
using Coordinator.Contracts;
using Coordinator.Grains.Backup;
using Coordinator.Replica.Requests;
using Coordinator.Silo.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Api.Http.Responses;

/// <summary>
/// Sends a snapshot as a file. A client that stops reading for too long is disconnected. An incomplete file is
/// recognizable by its missing final checksum.
/// </summary>
internal sealed class SnapshotResponseWriter(HttpInterfaceOptions options, ILogger logger)
{
    public async Task SendAsync(HttpContext context, SavedState state)
    {
        HttpResponse response = context.Response;
        HttpResponseWriter.SetSecurityHeaders(response.Headers);
        response.ContentType = "application/octet-stream";
        response.ContentLength = SnapshotFile.LengthOf(state);
        if (HttpMethods.IsHead(context.Request.Method))
            return;
        context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
        logger.SnapshotSent(
            state.Group, state.Index, SnapshotFile.LengthOf(state), Caller.AddressOf(context));
        foreach (ReadOnlyMemory<byte> piece in SnapshotFile.PiecesOf(state))
        {
            if (!await HttpResponseWriter.TryWriteAsync(context, piece))
            {
                logger.SnapshotCutOff(state.Group, DurationFormat.Of(options.StreamWriteTimeout));
                return;
            }
        }
    }
}
