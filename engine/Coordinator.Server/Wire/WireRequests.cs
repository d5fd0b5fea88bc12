using System.Diagnostics;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;
using Coordinator.Silo.Telemetry;

namespace Coordinator.Silo.Wire;

/// <summary>
/// Serves the requests of one connection, all at the same time. Invariant: each gets one answer, unless it is
/// abandoned, and a watch its pages; past the bound on open ones the answer says so, and nothing was proposed.
/// </summary>
internal sealed class WireRequests(
    CheckedGateway gateway, SharedWatches shared, WireOutbox outbox, SessionEndSubscriptions watches, HttpInterfaceOptions options,
    Caller caller)
{
    private readonly OpenRequests _open = new();
    private readonly RequestLimits _limits = new(options);

    // Transactions may take long where there is no quorum, and reads need not wait for them.
    private readonly AnswerRoom _readRoom = new(options.OutgoingBytesMax);
    private readonly AnswerRoom _transactionRoom = new(options.OutgoingBytesMax);
    private volatile bool _stopping;

    /// <summary>From now on new requests are refused with Stopping.</summary>
    public void Stop() => _stopping = true;

    /// <summary>Called once, when nothing more will be read.</summary>
    public Task WhenAllAnswered() => _open.WhenEmpty();

    public void AbandonAll() => _open.AbandonAll();

    /// <summary>Each is told that the silo stops. To be called after <see cref="Stop"/>.</summary>
    public void EndWatches() => _open.Cancel(OpenRequestKind.Watch);

    /// <summary>Takes one frame.</summary>
    /// <returns>Null, or why the connection can't go on.</returns>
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
                return new FramingError(ErrorCode.InvalidRequest, "A connection says hello once.");
            default:
                return new FramingError(ErrorCode.InvalidRequest, "A frame holds nothing that this silo knows.");
        }
    }

    private FramingError? TakeRequest(ClientFrame frame)
    {
        if (frame.CorrelationId <= 0)
            return new FramingError(ErrorCode.InvalidRequest, "A request's correlation id is positive.");
        OpenRequestKind kind = RequestLimits.KindOf(frame);
        ErrorCode? refused = _stopping ? ErrorCode.Stopping : _limits.CheckLimit(kind, _open.CountOf(kind));
        if (_open.TryOpen(frame.CorrelationId, kind) is not { } request)
        {
            return new FramingError(
                ErrorCode.InvalidRequest, $"The correlation id {frame.CorrelationId} is open already.");
        }

        if (refused is { } code)
            Send(request, _limits.Answer(frame, code));
        else
            // Not awaited here, so that requests don't wait for each other; the connection ends only when all are done.
            _ = kind == OpenRequestKind.Watch ? WatchAsync(request, frame.Group, frame.Watch) : AnswerAsync(request, frame);
        return null;
    }

    private async Task AnswerAsync(OpenRequest request, ClientFrame frame)
    {
        using Activity? span = RequestSpans.Begin(frame);
        using AnswerRoom.Share room = (frame.Command is null ? _readRoom : _transactionRoom).Open();
        try
        {
            // What a transaction has read can't be asked for again: there has to be room for it before it is done.
            if (frame.Command?.Transaction is { } transaction && Reads(transaction))
                await room.HaveAsync(Limits.TransactionAnswerBytesMax, request.Token);
            ServerFrame? answer = await AskAsync(frame, isFirst: true, request.Token);
            int bytes = answer.CalculateSize();
            // A read's answer is not kept while there is no room for it, but asked for again.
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

    /// <param name="isFirst">False: the client has asked once, and so it is counted.</param>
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
    /// Asks for a page only when there is room to send it: a page that nobody has asked for takes no memory anywhere.
    /// </summary>
    private async Task WatchAsync(OpenRequest request, int group, Watch watch)
    {
        WatchPage? last;
        // Many pages may be ready at once, and the connection has to read on meanwhile.
        await Task.Yield();
        try
        {
            await outbox.WhenRoomAsync(request.Token);
            // Open until the end, whoever asks for the later pages: it counts for the caller's quota.
            await using IAsyncEnumerator<WatchPage> pages = gateway.WatchAsync(group, watch, caller, request.Token).GetAsyncEnumerator(request.Token);
            last = await SendPagesAsync(request, group, watch, pages);
        }
        catch (OperationCanceledException) when (request.IsCancellationRequested)
        {
            // Abandoned, and then nothing is sent; or the silo stops; or the connection has ended, and nobody reads it.
            last = new WatchPage { Error = ErrorCode.Stopping, Message = RequestLimits.Stopping };
        }
        last ??= new WatchPage { Error = ErrorCode.Internal, Message = ErrorText.Of(ErrorCode.Internal) };
        Send(request, new ServerFrame { CorrelationId = request.CorrelationId, WatchPage = last });
    }

    /// <returns>The page with the error that ends the watch, which is not sent; null: its pages have ended without one.</returns>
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
                // The others are one session's own, or rare.
                if (watch is { Config: null, Election: null })
                    continue;
                watcher ??= shared.Add(group, watch, caller, outbox, request.CorrelationId);
                watcher.Advance(page);
                // The last page of his own stays in memory until the watch ends.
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

    /// <summary>Ends when there is room for the next one.</summary>
    private async Task SendPageAsync(OpenRequest request, WatchPage page)
    {
        await outbox.WhenRoomAsync(() => outbox.Send(new ServerFrame { CorrelationId = request.CorrelationId, WatchPage = page }), request.Token);
        await outbox.WhenRoomAsync(request.Token);
    }

    private void Send(OpenRequest request, ServerFrame answer) => Send(request, answer, answer.CalculateSize());

    private void Send(OpenRequest request, ServerFrame answer, int bytes)
    {
        // In this order: the client may use the id again once it reads the answer, and the connection is not empty
        // before the answer waits to be sent.
        if (_open.Free(request))
            outbox.Send(answer, bytes);
        _open.Done();
    }

    private async Task<CommandAnswer> ExecuteAsync(int group, Command command, CancellationToken abandoned)
    {
        CommandAnswer answer = await gateway.ExecuteAsync(group, command, caller, abandoned);
        // Nobody else may tell of this end: the session's group need not have a replica here.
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
