using System.Diagnostics.CodeAnalysis;
using Coordinator.Contracts;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Http;

/// <summary>
/// Serves the event streams of a silo's HTTP clients and enforces their configured maximum number. A stream that ends
/// leaves no watch or buffer behind.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "A SemaphoreSlim needs no disposal unless its wait handle is used.")]
internal sealed class EventStreams(
    CheckedGateway gateway, HttpInterfaceOptions options, TimeProvider time, ILogger logger, CancellationToken stopping)
{
    // Sending a change to thousands of watchers takes seconds. Only a few streams do that work at a time, so that other
    // requests do not queue behind all of them.
    private readonly SemaphoreSlim _turns = new(Environment.ProcessorCount);
    private int _open;

    /// <summary>
    /// Reads the Last-Event-ID header, which names the last event that a reconnecting client received. Returns null if
    /// it is absent.
    /// </summary>
    public static long? LastEventId(HttpContext context, RequestFields fields)
    {
        // The maximum value has no successor to resume from.
        if (HttpQueries.TryReadNumber(context.Request.Headers["Last-Event-ID"], out long? last) && last != long.MaxValue)
            return last;
        fields.Refuse(
            ErrorCode.InvalidRequest, "Last-Event-ID must be an integer: the id of an event from this stream.");
        return null;
    }

    /// <summary>Streams <paramref name="watch"/> until it ends, the client disconnects or the silo stops.</summary>
    /// <param name="fields">The request's fields. The caller must not read any more of them.</param>
    public async Task ServeAsync(HttpContext context, Watch watch, RequestFields fields, IWatchEventFormatter formatter)
    {
        fields.ReadGroup(gateway.Groups);
        if (fields.Validate() is { } refusal)
        {
            await Problems.WriteAsync(context, refusal);
            return;
        }
        LastingRequests lasting = InterfaceServices.LastingRequestsOf(context);
        bool hasPlace = Interlocked.Increment(ref _open) <= options.StreamsMax;
        bool hasConnection = lasting.TryEnter();
        try
        {
            if (hasPlace && hasConnection)
            {
                await ServeAsync(context, fields.RequestedGroup, watch, formatter);
            }
            else
            {
                await Problems.WriteAsync(
                    context, ErrorCode.TooManyWatches, hasPlace ? lasting.Refusal : $"This server has reached its limit of {options.StreamsMax} open event streams.");
            }
        }
        finally
        {
            if (hasConnection)
                lasting.Leave();
            Interlocked.Decrement(ref _open);
        }
    }

    private async Task ServeAsync(HttpContext context, int? group, Watch watch, IWatchEventFormatter formatter)
    {
        Caller caller = InterfaceServices.CallerOf(context);
        await using WatchReader pages = new(gateway, group, watch, caller, context.RequestAborted, stopping);
        // Wait for the first page before sending the status, so that an invalid watch gets a regular error response.
        WatchPage first = (await pages.NextAsync(Timeout.InfiniteTimeSpan, time))!;
        Answers.SetPositionHeaders(context, first.Position);
        if (first.Error != ErrorCode.Ok)
        {
            await Problems.WriteAsync(context, first.Error, first.Message, quota: first.Quota);
            return;
        }
        EventStream stream = new(context, _turns, options, time, logger);
        stream.Begin();
        if (HttpMethods.IsHead(context.Request.Method))
            return;
        for (WatchPage? page = first; ; page = await pages.NextAsync(options.StreamSilenceMax, time))
        {
            // Close the stream when its token expires or is revoked.
            if (!await caller.IsStillGoodAsync(context.RequestAborted))
                page = new WatchPage { Error = ErrorCode.Unauthenticated, Message = Caller.Ended };
            // Request the next page only after the client has read this page.
            if (!await stream.SendAsync(PiecesOf(page, formatter)) || page is { Error: not ErrorCode.Ok })
                return;
        }
    }

    private static IEnumerable<ReadOnlyMemory<byte>> PiecesOf(WatchPage? page, IWatchEventFormatter formatter)
    {
        if (page is { Error: ErrorCode.Ok })
            return formatter.Format(page);
        ServerSentEventBuffer text = new();
        if (page is null)
            text.AddComment();
        else if (!formatter.IsMidEvent)
            // Inside an unfinished event, the error would be mistaken for the event's end. In that case the client
            // drops the event and learns the reason when it reconnects.
            text.AddEvent("error", id: null, ResponseJson.Default.ProblemJson, Problems.ToJson(page.Error, page.Message));
        return [text.TakePiece()];
    }
}
