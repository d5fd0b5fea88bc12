using System.Diagnostics;
using Coordinator.Api.Access;
using Coordinator.Api.Access.Memory;
using Coordinator.Api.Telemetry;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Silo.Http;
using Coordinator.Transport.Framing;
using Coordinator.Transport.Threads;

namespace Coordinator.Api.Wire;

/// <summary>Serves the requests of one client connection concurrently.</summary>
/// <remarks>
/// Each request gets one response unless the client abandons it. A watch gets a series of event batches instead. A
/// request beyond the limit on pending requests gets an error response and is never executed.
/// </remarks>
[RunsOnDedicatedThreads]
internal sealed class WireRequestHandler(
    ValidatingGateway gateway, WatchMultiplexer shared, WireSendQueue outbox, SessionEndSubscriptions watches, HttpInterfaceOptions options,
    Caller caller)
{
    private readonly PendingRequestTracker _open = new();
    private readonly PendingRequestLimiter _limits = new(options);

    // Queries, watches and transactions have separate budgets, so that they do not wait behind each other. One client's
    // results and pages take at most a quarter of the process's shares, in addition to those in its send queue.
    private readonly ResponseMemoryBudget _readRoom = CreateRoom(options);
    private readonly ResponseMemoryBudget _watchRoom = CreateRoom(options);
    private readonly ResponseMemoryBudget _transactionRoom = new(options.OutgoingBytesMax);
    private readonly TaskCompletionSource _transactionsEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _stopping;

    // The number of transactions without a queued response, plus one until StopAsync is called.
    private int _transactions = 1;

    /// <summary>Rejects all further requests with the <c>Stopping</c> error. Call this method once.</summary>
    /// <returns>A task that completes when the responses to all accepted transactions are queued.</returns>
    public Task StopAsync()
    {
        _stopping = true;
        EndTransaction();
        return _transactionsEnded.Task;
    }

    /// <summary>
    /// Returns a task that completes when all requests are done. Call this once, after the last frame has been read.
    /// </summary>
    public Task WhenAllCompleted() => _open.WhenEmpty();

    public void AbandonAll() => _open.AbandonAll();

    /// <summary>Ends all watches with the <c>Stopping</c> error. Call this after <see cref="StopAsync"/>.</summary>
    public void EndWatches() => _open.Cancel(PendingRequestKind.Watch);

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
        PendingRequestKind kind = PendingRequestLimiter.KindOf(frame);
        // Count a transaction before reading _stopping, so that it is either rejected or awaited.
        if (frame.Command?.Transaction is not null)
            Interlocked.Increment(ref _transactions);
        ErrorCode? rejected = _stopping ? ErrorCode.Stopping : _limits.CheckLimit(kind, _open.CountOf(kind));
        if (_open.TryOpen(frame.CorrelationId, kind) is not { } request)
        {
            return new FramingError(
                ErrorCode.InvalidRequest, $"The correlation id {frame.CorrelationId} is already in use.");
        }

        MemoryCharge charge = default;
        if ((rejected is { } code ? _limits.Respond(frame, code) : _limits.Charge(frame, kind, caller, out charge)) is { } rejection)
        {
            Send(request, rejection);
            if (frame.Command?.Transaction is not null)
                EndTransaction();
            return null;
        }
        // Do not await, so that requests run concurrently. The connection waits for all of them before it ends.
        _ = kind == PendingRequestKind.Watch ? WatchAsync(request, frame.Group, frame.Watch) : RespondAsync(request, frame, charge);
        return null;
    }

    private void EndTransaction()
    {
        if (Interlocked.Decrement(ref _transactions) == 0)
            _transactionsEnded.TrySetResult();
    }

    private async Task RespondAsync(PendingRequest request, ClientFrame frame, MemoryCharge charge)
    {
        using Activity? span = RequestTracer.Begin(frame);
        ResponseMemoryBudget.Share? transactionRoom = null, transactionResult = null;
        WireResultReservation? room = null;
        long begunAt = RequestMetrics.Begin();
        try
        {
            if (gateway.QueueEarly(frame, caller, request.Token) is { } turn)
            {
                // A client that disconnects abandons up to thousands of queued requests, so avoid the exceptions.
#pragma warning disable COORD101 // The gateway of a dedicated thread never queues a request early.
                await turn.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
#pragma warning restore COORD101
                if (turn.IsCanceled)
                {
                    Discard(request);
                    return;
                }
            }
            // Reserve memory for the response before executing a transaction that reads keys. Unlike a query, the
            // transaction cannot be repeated later to get its results again.
            if (TransactionResultAdmission.AppliesTo(frame.Command?.Transaction))
            {
                await (transactionRoom = _transactionRoom.Open()).ReserveAsync(Limits.MaxTransactionResponseBytes, request.Token);
                transactionResult = await TransactionResultAdmission.AdmitAsync(options.Memory.WireTransactions, request.Token);
            }
            ServerFrame? response = await RequestAsync(frame, isFirst: true, begunAt, request.Token);
            int bytes = response.CalculateSize();
            transactionResult?.Charge(bytes);
            // If the memory budget has no room for a query's response, discard the response and repeat the query when
            // there is room.
            while (frame.Query is not null && bytes > WireSendQueue.MaxSmallBytes && !(room ??= new(_readRoom, options.Memory.WireResults)).TryReserve(bytes))
            {
                response = null;
                await room.ReserveAsync(ResponseMemoryBudget.WithHeadroom(bytes), request.Token);
                response = await RequestAsync(frame, isFirst: false, RequestMetrics.Begin(), request.Token);
                bytes = response.CalculateSize();
            }
            if (frame.Query is not null && bytes > ReassemblyLimits.Responses.FrameBytesMax)
                bytes = PendingRequestLimiter.RejectTooLarge(response, bytes);
            RequestTracer.End(span, response);
            if (bytes <= WireSendQueue.MaxSmallBytes)
            {
                Send(request, response, bytes);
                return;
            }

            await SendLargeAsync(request, response, bytes, room, transactionResult);
            // The send queue now owns the reservation.
            transactionResult = null;
        }
        catch (OperationCanceledException) when (request.IsCancellationRequested)
        {
            Discard(request);
        }
        finally
        {
            room?.Dispose();
            transactionRoom?.Dispose();
            transactionResult?.Dispose();
            charge.Dispose();
            if (frame.Command?.Transaction is not null)
                EndTransaction();
        }
    }

    // A separate method, so that small responses do not allocate the closure.
    private Task SendLargeAsync(PendingRequest request, ServerFrame response, int bytes, WireResultReservation? room, ResponseMemoryBudget.Share? result) =>
        outbox.WhenRoomAsync(() => Send(request, response, bytes, room?.Detach() ?? result), request.Token);

    private static ResponseMemoryBudget CreateRoom(HttpInterfaceOptions options) =>
        new(Math.Min(options.OutgoingBytesMax, options.Memory.Heap.ResponseBytes / 4));

    private void Discard(PendingRequest request)
    {
        _open.Free(request);
        _open.Done();
    }

    /// <summary>Executes a request.</summary>
    /// <param name="isFirst">
    /// False if the server is repeating a query whose response it discarded. A repeat is not charged to the caller's
    /// quota.
    /// </param>
    private async Task<ServerFrame> RequestAsync(ClientFrame frame, bool isFirst, long begunAt, CancellationToken abandoned)
    {
        ServerFrame response = new() { CorrelationId = frame.CorrelationId };
        if (frame.Command?.EndSession is not null)
            response.Command = await EndSessionAsync(frame.Group, frame.Command, begunAt, abandoned);
        else if (frame.Command is { } command)
            response.Command = await gateway.ExecuteAsync(frame.Group, command, caller, abandoned, begunAt: begunAt);
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Query)
            response.Query = await gateway.QueryAsync(frame.Group, frame.Query, caller, abandoned, isCounted: isFirst, begunAt: begunAt);
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Cluster)
            response.Cluster = await gateway.AdministerAsync(frame.Cluster, caller, abandoned);
        else if (frame.KeepAlive.SkipSubscription)
            response.KeepAlive = await gateway.KeepAliveAsync(frame.Group, frame.KeepAlive.SessionId, caller, abandoned);
        else
            response.KeepAlive = await KeepAliveAsync((frame.Group, frame.KeepAlive.SessionId), abandoned);
        return response;
    }

    /// <summary>
    /// Runs a watch. The next batch of events is requested only when the send queue has room, so that unsent batches do
    /// not accumulate for a slow client.
    /// </summary>
    private async Task WatchAsync(PendingRequest request, int group, Watch watch)
    {
        WatchPage? last;
        // Yield so that the connection's read loop continues, because many batches of watch events may be available
        // synchronously.
        await Task.Yield();
        try
        {
            await outbox.WhenRoomAsync(request.Token);
            using WireResultReservation room = new(_watchRoom, options.Memory.Events);
            // Keep this enumerator open even after the watch switches to a shared query, because the watch counts
            // against the caller's quota only while the enumerator is open.
            await using IAsyncEnumerator<WatchPage> pages = gateway.WatchAsync(group, watch, caller, room, request.Token).GetAsyncEnumerator(request.Token);
            last = await SendPagesAsync(request, group, watch, pages, room);
        }
        catch (OperationCanceledException) when (request.IsCancellationRequested)
        {
            // The cancellation has three possible causes: the silo is stopping, the client abandoned the watch, or the
            // connection closed. Only the first case sends a response to the client, so always report Stopping.
            last = new WatchPage { Error = ErrorCode.Stopping, Message = PendingRequestLimiter.Stopping };
        }
        last ??= new WatchPage { Error = ErrorCode.Internal, Message = ErrorText.Of(ErrorCode.Internal) };
        Send(request, new ServerFrame { CorrelationId = request.CorrelationId, WatchPage = last });
    }

    /// <summary>Sends the watch's batches of events to the client.</summary>
    /// <returns>
    /// The final batch if the watch ended with an error, or null otherwise. The caller must send the final batch.
    /// </returns>
    private async Task<WatchPage?> SendPagesAsync(PendingRequest request, int group, Watch watch, IAsyncEnumerator<WatchPage> pages, WireResultReservation room)
    {
        WatchMultiplexer.Watcher? watcher = null;
        try
        {
            while (await pages.MoveNextAsync())
            {
                WatchPage page = pages.Current;
                if (page.Error != ErrorCode.Ok)
                    return page;
                await SendPageAsync(request, page, room);
                room.Dispose();
                // Only configuration and election watches are shared. Other watches are rare or specific to one
                // session.
                if (watch is { Config: null, Election: null })
                    continue;
                watcher ??= shared.Add(group, watch, caller, outbox, request.CorrelationId);
                watcher.Advance(page);
                // Switch to a shared query only if the last batch of events was small. The enumerator keeps that batch
                // in memory until the watch ends.
                if (watcher.IsOneOfMany && !page.Continues && page.CalculateSize() <= WireSendQueue.MaxSmallBytes)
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
    private async Task<WatchPage?> SendSharedPagesAsync(PendingRequest request, WatchMultiplexer.Watcher watcher)
    {
        while (await watcher.FollowAsync(request.Token) is { Count: > 0 } owed)
        {
            while (owed.TryDequeue(out WatchPage? page))
            {
                if (page.Error != ErrorCode.Ok)
                    return page;
                await SendPageAsync(request, page, room: null);
                watcher.Advance(page);
            }
        }
        return null;
    }

    /// <summary>
    /// Queues a batch of watch events, and completes when the send queue has room for the next batch.
    /// </summary>
    private async Task SendPageAsync(PendingRequest request, WatchPage page, WireResultReservation? room)
    {
        ServerFrame frame = new() { CorrelationId = request.CorrelationId, WatchPage = page };
        await outbox.WhenRoomAsync(() => outbox.Send(frame, frame.CalculateSize(), room?.Detach()), request.Token);
        await outbox.WhenRoomAsync(request.Token);
    }

    private void Send(PendingRequest request, ServerFrame response) => Send(request, response, response.CalculateSize());

    private void Send(PendingRequest request, ServerFrame response, int bytes, ResponseMemoryBudget.Share? result = null)
    {
        // The order matters. Free the correlation id first, because the client can reuse the id as soon as the response
        // arrives. Then queue the response. Finally, mark the request as done.
        if (_open.Free(request))
            outbox.Send(response, bytes, result);
        else
            result?.Dispose();
        _open.Done();
    }

    private async Task<CommandResponse> EndSessionAsync(int group, Command command, long begunAt, CancellationToken abandoned)
    {
        CommandResponse response = await gateway.ExecuteAsync(group, command, caller, abandoned, begunAt: begunAt);
        // When the client closes a session, unsubscribe from the session's end notification here. If this silo has no
        // replica of the session's group, the notification never fires and the subscription would remain.
        if (response.Result.Error is ErrorCode.Ok or ErrorCode.SessionNotFound)
            watches.Remove((group, command.SessionId));
        return response;
    }

    private async Task<KeepAliveResponse> KeepAliveAsync((int Group, long Id) session, CancellationToken abandoned)
    {
        if (!watches.TryReserve(session))
            return new KeepAliveResponse { SessionId = session.Id, Error = ErrorCode.TooManySessions };
        KeepAliveResponse response = await gateway.KeepAliveAsync(session.Group, session.Id, caller, abandoned);
        if (response.Error == ErrorCode.Ok)
            watches.Subscribe(session);
        else if (response.Error is ErrorCode.SessionNotFound or ErrorCode.InvalidRequest)
            watches.Remove(session);
        return response;
    }
}
