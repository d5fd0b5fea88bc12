using System.Diagnostics;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Server.Access;
using Coordinator.Server.Telemetry;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Wire;

/// <summary>Serves the requests of one connection concurrently.</summary>
/// <remarks>
/// Each request gets one response unless it is abandoned, and a watch gets its pages. A request beyond the limit on
/// pending requests gets an error response and is never proposed.
/// </remarks>
internal sealed class WireRequests(
    CheckedGateway gateway, SharedWatches shared, WireOutbox outbox, SessionEndSubscriptions watches, HttpInterfaceOptions options,
    Caller caller)
{
    private readonly OpenRequests _open = new();
    private readonly RequestLimits _limits = new(options);

    // Use separate budgets, so that reads do not wait behind transactions that are blocked without a quorum.
    private readonly AnswerRoom _readRoom = new(options.OutgoingBytesMax);
    private readonly AnswerRoom _transactionRoom = new(options.OutgoingBytesMax);
    private volatile bool _stopping;

    /// <summary>Rejects all further requests with Stopping.</summary>
    public void Stop() => _stopping = true;

    /// <summary>
    /// Returns a task that completes when all requests are done. Call this once, after the last frame has been read.
    /// </summary>
    public Task WhenAllAnswered() => _open.WhenEmpty();

    public void AbandonAll() => _open.AbandonAll();

    /// <summary>Ends all watches with Stopping. Call this after <see cref="Stop"/>.</summary>
    public void EndWatches() => _open.Cancel(OpenRequestKind.Watch);

    /// <summary>Handles one frame.</summary>
    /// <returns>Null on success, otherwise an error that closes the connection.</returns>
    public FramingError? Take(ClientFrame frame)
    {
        switch (frame.BodyCase)
        {
            case ClientFrame.BodyOneofCase.Abandon:
                _open.Abandon(frame.CorrelationId);
                return null;
            case ClientFrame.BodyOneofCase.Command:
            case ClientFrame.BodyOneofCase.Query:
            case ClientFrame.BodyOneofCase.KeepAlive:
            case ClientFrame.BodyOneofCase.Watch:
            case ClientFrame.BodyOneofCase.Cluster:
                return TakeRequest(frame);
            case ClientFrame.BodyOneofCase.Hello:
                return new FramingError(ErrorCode.InvalidRequest, "A connection can send only one hello.");
            default:
                return new FramingError(ErrorCode.InvalidRequest, "This server does not support the frame's message type.");
        }
    }

    private FramingError? TakeRequest(ClientFrame frame)
    {
        if (frame.CorrelationId <= 0)
            return new FramingError(ErrorCode.InvalidRequest, "A request's correlation id must be positive.");
        OpenRequestKind kind = RequestLimits.KindOf(frame);
        ErrorCode? refused = _stopping ? ErrorCode.Stopping : _limits.CheckLimit(kind, _open.CountOf(kind));
        if (_open.TryOpen(frame.CorrelationId, kind) is not { } request)
        {
            return new FramingError(
                ErrorCode.InvalidRequest, $"The correlation id {frame.CorrelationId} is already in use.");
        }

        if (refused is { } code)
            Send(request, _limits.Answer(frame, code));
        else
            // Do not await, so that requests run concurrently. The connection waits for all of them before it ends.
            _ = kind == OpenRequestKind.Watch ? WatchAsync(request, frame.Group, frame.Watch) : AnswerAsync(request, frame);
        return null;
    }

    private async Task AnswerAsync(OpenRequest request, ClientFrame frame)
    {
        using Activity? span = RequestSpans.Begin(frame);
        using AnswerRoom.Share room = (frame.Command is null ? _readRoom : _transactionRoom).Open();
        try
        {
            // A transaction's read results cannot be requested again, so reserve space for them before executing it.
            if (frame.Command?.Transaction is { } transaction && Reads(transaction))
                await room.HaveAsync(Limits.TransactionAnswerBytesMax, request.Token);
            ServerFrame? answer = await AskAsync(frame, isFirst: true, request.Token);
            int bytes = answer.CalculateSize();
            // If there is no room for a read's response, discard it and repeat the read later instead of holding the
            // memory.
            while (frame.Query is not null && bytes > WireOutbox.SmallBytesMax && !room.TryHave(bytes))
            {
                answer = null;
                await room.HaveAsync(bytes, request.Token);
                answer = await AskAsync(frame, isFirst: false, request.Token);
                bytes = answer.CalculateSize();
            }
            if (frame.Query is not null && bytes > ReassemblyLimits.Answers.FrameBytesMax)
                bytes = RequestLimits.RefuseTooLarge(answer, bytes);
            RequestSpans.End(span, answer);
            if (bytes > WireOutbox.SmallBytesMax)
                await outbox.WhenRoomAsync(() => Send(request, answer, bytes), request.Token);
            else
                Send(request, answer, bytes);
        }
        catch (OperationCanceledException) when (request.IsCancellationRequested)
        {
            _open.Free(request);
            _open.Done();
        }
    }

    private static bool Reads(Transaction transaction) =>
        transaction.Then.Concat(transaction.Else).Any(operation => operation.Get is not null);

    /// <summary>Executes a request.</summary>
    /// <param name="isFirst">False for an internal repeat, which is not charged to the caller's quota.</param>
    private async Task<ServerFrame> AskAsync(ClientFrame frame, bool isFirst, CancellationToken abandoned)
    {
        ServerFrame answer = new() { CorrelationId = frame.CorrelationId };
        if (frame.BodyCase == ClientFrame.BodyOneofCase.Command)
            answer.Command = await ExecuteAsync(frame.Group, frame.Command, abandoned);
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Query)
            answer.Query = await gateway.QueryAsync(frame.Group, frame.Query, caller, abandoned, isCounted: isFirst);
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Cluster)
            answer.Cluster = await gateway.AdministerAsync(frame.Cluster, caller, abandoned);
        else
            answer.KeepAlive = await KeepAliveAsync((frame.Group, frame.KeepAlive.SessionId), abandoned);
        return answer;
    }

    /// <summary>
    /// Runs a watch. A page is requested only when there is room to send it, so that a slow client uses no memory for
    /// pending pages.
    /// </summary>
    private async Task WatchAsync(OpenRequest request, int group, Watch watch)
    {
        WatchPage? last;
        // Yield so that the connection continues to read, because many pages may be ready synchronously.
        await Task.Yield();
        try
        {
            await outbox.WhenRoomAsync(request.Token);
            // Keep this enumerator open even while pages come from a shared watch, because it holds the caller's quota
            // slot.
            await using IAsyncEnumerator<WatchPage> pages = gateway.WatchAsync(group, watch, caller, request.Token).GetAsyncEnumerator(request.Token);
            last = await SendPagesAsync(request, group, watch, pages);
        }
        catch (OperationCanceledException) when (request.IsCancellationRequested)
        {
            // The watch was abandoned (nothing is sent), the silo is stopping, or the connection has closed (nothing is
            // read).
            last = new WatchPage { Error = ErrorCode.Stopping, Message = RequestLimits.Stopping };
        }
        last ??= new WatchPage { Error = ErrorCode.Internal, Message = ErrorText.Of(ErrorCode.Internal) };
        Send(request, new ServerFrame { CorrelationId = request.CorrelationId, WatchPage = last });
    }

    /// <summary>Sends the watch's pages.</summary>
    /// <returns>The unsent error page that ends the watch, or null if the pages ended without an error.</returns>
    private async Task<WatchPage?> SendPagesAsync(OpenRequest request, int group, Watch watch, IAsyncEnumerator<WatchPage> pages)
    {
        SharedWatches.Watcher? watcher = null;
        try
        {
            while (await pages.MoveNextAsync())
            {
                WatchPage page = pages.Current;
                if (page.Error != ErrorCode.Ok)
                    return page;
                await SendPageAsync(request, page);
                // Other watches are specific to one session or are rare, so they are not shared.
                if (watch is { Config: null, Election: null })
                    continue;
                watcher ??= shared.Add(group, watch, caller, outbox, request.CorrelationId);
                watcher.Advance(page);
                // Switch to sharing only after a small page, because the enumerator keeps its last page in memory until
                // the watch ends.
                if (watcher.IsOneOfMany && !page.Continues && page.CalculateSize() <= WireOutbox.SmallBytesMax)
                    return await SendSharedPagesAsync(request, watcher);
            }
            return null;
        }
        finally
        {
            watcher?.Dispose();
        }
    }

    /// <inheritdoc cref="SendPagesAsync"/>
    private async Task<WatchPage?> SendSharedPagesAsync(OpenRequest request, SharedWatches.Watcher watcher)
    {
        while (await watcher.FollowAsync(request.Token) is { Count: > 0 } owed)
        {
            while (owed.TryDequeue(out WatchPage? page))
            {
                if (page.Error != ErrorCode.Ok)
                    return page;
                await SendPageAsync(request, page);
                watcher.Advance(page);
            }
        }
        return null;
    }

    /// <summary>Queues a page and completes when there is room for the next.</summary>
    private async Task SendPageAsync(OpenRequest request, WatchPage page)
    {
        await outbox.WhenRoomAsync(() => outbox.Send(new ServerFrame { CorrelationId = request.CorrelationId, WatchPage = page }), request.Token);
        await outbox.WhenRoomAsync(request.Token);
    }

    private void Send(OpenRequest request, ServerFrame answer) => Send(request, answer, answer.CalculateSize());

    private void Send(OpenRequest request, ServerFrame answer, int bytes)
    {
        // The order matters. The client can reuse the id as soon as it reads the response, and the request must not
        // count as done before the response is queued.
        if (_open.Free(request))
            outbox.Send(answer, bytes);
        _open.Done();
    }

    private async Task<CommandAnswer> ExecuteAsync(int group, Command command, CancellationToken abandoned)
    {
        CommandAnswer answer = await gateway.ExecuteAsync(group, command, caller, abandoned);
        // Remove the subscription here. The session's group may have no local replica to report the end.
        if (command.OperationCase == Command.OperationOneofCase.EndSession && answer.Result.Error is ErrorCode.Ok or ErrorCode.SessionNotFound)
            watches.Remove((group, command.SessionId));
        return answer;
    }

    private async Task<KeepAliveAnswer> KeepAliveAsync((int Group, long Id) session, CancellationToken abandoned)
    {
        if (!watches.TryReserve(session))
            return new KeepAliveAnswer { SessionId = session.Id, Error = ErrorCode.TooManySessions };
        KeepAliveAnswer answer = await gateway.KeepAliveAsync(session.Group, session.Id, caller, abandoned);
        if (answer.Error == ErrorCode.Ok)
            watches.Subscribe(session);
        else if (answer.Error is ErrorCode.SessionNotFound or ErrorCode.InvalidRequest)
            watches.Remove(session);
        return answer;
    }
}
