using System.Diagnostics.CodeAnalysis;
using Coordinator.Contracts;
using Coordinator.Silo.Access;

namespace Coordinator.Silo.Http;

/// <summary>
/// The event streams of a silo's HTTP clients. Invariant: never more than the option's at a time, and of one that has
/// ended nothing is left: no watch, no buffer.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "A semaphore holds nothing unless its wait handle is used.")]
internal sealed class EventStreams(
    CheckedGateway gateway, HttpInterfaceOptions options, TimeProvider time, ILogger logger, CancellationToken stopping)
{
    // A change that thousands watch takes seconds to send. Only a few streams work on it at a time, so that other
    // requests don't wait for all of them.
    private readonly SemaphoreSlim _turns = new(Environment.ProcessorCount);
    private int _open;

    /// <summary>
    /// The header Last-Event-ID: the last event that a reconnecting client has received; null when it sends none.
    /// </summary>
    public static long? LastEventId(HttpContext context, RequestFields fields)
    {
        // What comes after the highest number can't be asked for.
        if (HttpQueries.TryReadNumber(context.Request.Headers["Last-Event-ID"], out long? last) && last != long.MaxValue)
            return last;
        fields.Refuse(
            ErrorCode.InvalidRequest, "Last-Event-ID is the id of an event of this stream, a whole number.");
        return null;
    }

    /// <summary>Streams what <paramref name="watch"/> yields, until it ends, the client leaves, or the silo stops.</summary>
    /// <param name="fields">Of the request; nothing more is read of them.</param>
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
                    context, ErrorCode.TooManyWatches, hasPlace ? lasting.Refusal : $"This silo has {options.StreamsMax} open event streams.");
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
        // The status has to wait for it, so that what can't be watched is refused as anything else is.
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
            // A token that has ended ends what was opened with it.
            if (!await caller.IsStillGoodAsync(context.RequestAborted))
                page = new WatchPage { Error = ErrorCode.Unauthenticated, Message = Caller.Ended };
            // The next page is asked for only when the client has taken this one.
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
            // Within an event the error would be taken for its end. The client drops the unfinished event, and learns
            // the reason when it reconnects.
            text.AddEvent("error", id: null, ResponseJson.Default.ProblemJson, Problems.ToJson(page.Error, page.Message));
        return [text.TakePiece()];
    }
}
