using System.Diagnostics.CodeAnalysis;
using Coordinator.Api.Access;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Contracts;
using Coordinator.Silo.Http;

namespace Coordinator.Api.Http.Events;

/// <summary>
/// Serves server-sent event streams to a silo's HTTP clients and enforces the limit on open streams. When a stream
/// ends, its watch and buffers are released.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "A SemaphoreSlim needs no disposal unless its wait handle is used.")]
internal sealed class EventStreamServer(
    ValidatingGateway gateway, HttpInterfaceOptions options, TimeProvider time, ILogger logger, CancellationToken stopping)
{
    // Sending a change to thousands of watchers takes seconds. This semaphore limits how many streams format events at
    // the same time, so that the streams do not fill the thread pool queue and delay other requests.
    private readonly SemaphoreSlim _turns = new(Environment.ProcessorCount);
    private int _open;

    /// <summary>
    /// Reads the Last-Event-ID header, which names the last event that a reconnecting client received. Returns null if
    /// it is absent.
    /// </summary>
    public static long? LastEventId(HttpContext context, RequestFields fields)
    {
        // Reject long.MaxValue, because the stream resumes at the id plus one, which would overflow.
        if (HttpQueryExecutor.TryReadNumber(context.Request.Headers["Last-Event-ID"], out long? last) && last != long.MaxValue)
            return last;
        fields.Reject(
            ErrorCode.InvalidRequest, "Last-Event-ID must be an integer: the id of an event from this stream.");
        return null;
    }

    /// <summary>
    /// Streams the events of <paramref name="watch"/> until the watch ends, the client disconnects or the silo stops.
    /// </summary>
    /// <param name="fields">
    /// The request's fields. This method validates them, so read all other fields before calling it.
    /// </param>
    public async Task ServeAsync(HttpContext context, Watch watch, RequestFields fields, IWatchEventFormatter formatter)
    {
        fields.ReadGroup(gateway.Groups);
        if (fields.Validate() is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return;
        }
        LongRunningRequestLimiter lasting = ClientApiServiceResolver.LongRunningRequestsOf(context);
        bool hasPlace = Interlocked.Increment(ref _open) <= options.StreamsMax;
        bool hasConnection = lasting.TryEnter(out string? noConnection);
        try
        {
            if (hasPlace && hasConnection)
            {
                await ServeAsync(context, fields.RequestedGroup, watch, formatter);
            }
            else
            {
                await ProblemDetailsWriter.WriteAsync(
                    context, ErrorCode.TooManyWatches, hasPlace
                        ? noConnection
                        : $"This server has reached its limit of {options.StreamsMax} open event streams.");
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
        Caller caller = ClientApiServiceResolver.CallerOf(context);
        using EventReservation room = new(options.Memory.Events);
        await using WatchReader pages = new(gateway, group, watch, caller, room, context.RequestAborted, stopping);
        // Wait for the first batch of watch events before sending the HTTP status, so that an invalid watch gets a
        // regular error response.
        WatchPage? page = (await pages.NextAsync(Timeout.InfiniteTimeSpan, time))!;
        HttpResponseWriter.SetPositionHeaders(context, page.Position);
        if (page.Error != ErrorCode.Ok)
        {
            await ProblemDetailsWriter.WriteAsync(context, page.Error, page.Message, quota: page.Quota);
            return;
        }
        EventStream stream = new(context, _turns, options, time, logger);
        stream.Begin();
        if (HttpMethods.IsHead(context.Request.Method))
            return;
        for (; ; page = await pages.NextAsync(options.StreamSilenceMax, time))
        {
            // Close the stream when the caller's access token expires or is revoked.
            if (!await caller.IsStillValidAsync(context.RequestAborted))
                page = new WatchPage { Error = ErrorCode.Unauthenticated, Message = Caller.Ended };
            // Request the next batch of watch events only after the client has read the current batch.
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
            // Send the error only between events. Inside an unfinished event, the client would parse the error as the
            // end of that event. If the stream closes mid-event, the client discards the event and gets the error after
            // reconnecting.
            text.AddEvent("error", id: null, ResponseJsonContext.Default.ProblemJson, ProblemDetailsWriter.ToJson(page.Error, page.Message));
        return [text.TakePiece()];
    }
}
