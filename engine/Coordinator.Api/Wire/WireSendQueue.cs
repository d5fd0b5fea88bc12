using System.Buffers;
using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Silo.Http;
using Coordinator.Transport.Channels;
using Coordinator.Transport.Framing;
using Coordinator.Transport.Threads;
using Google.Protobuf;

namespace Coordinator.Api.Wire;

/// <summary>
/// The send queue of one client connection. Any thread can add a frame, and a single loop packs the frames into
/// messages.
/// </summary>
/// <remarks>
/// Large query responses and batches of watch events have the lowest priority and are added only when the queue has
/// room. They therefore do not delay the responses to keep-alives, releases and acquire requests. The queued bytes
/// never exceed the configured limit. If a client stops reading, its connection is aborted and other clients are not
/// affected. A buffer is rented only while a message is sent.
/// </remarks>
[RunsOnDedicatedThreads]
internal sealed class WireSendQueue(IMessageChannel channel, HttpInterfaceOptions options) : IDisposable
{
    /// <summary>
    /// A response of up to this size is queued immediately, even if the send queue has no room for large frames. Such
    /// responses use little memory even if the connection has the maximum number of pending requests.
    /// </summary>
    public const int MaxSmallBytes = 4096;

    private static readonly TimeSpan MemoryRetryDelay = TimeSpan.FromMilliseconds(20);

    private readonly Channel<QueuedFrame> _waiting = Channel.CreateUnbounded<QueuedFrame>(new UnboundedChannelOptions { SingleReader = true });
    private readonly OutgoingFrames _frames = new();
    private readonly BulkFrameQueue _bulk = new(options.Memory);
    private CancellationTokenSource _sendTimeout = new();

    // A budget of one unit is a fair lock. Unlike SemaphoreSlim, it resumes its waiters without the thread pool.
    private readonly ResponseMemoryBudget _turns = new(1);
    private TaskCompletionSource? _room;
    private long _waitingBytes;
    private volatile bool _isAborted;

    // A goodbye could overtake the large response of a transaction, whose results would then be lost. On a connection
    // that has such responses, the goodbye is therefore delayed until all other frames are sent.
    private bool _hasLargeResults;
    private IMessage? _delayedGoodbye;

    /// <summary>Whether the connection was aborted because the client did not read.</summary>
    public bool Overflowed { get; private set; }

    private bool HasNoRoom => Interlocked.Read(ref _waitingBytes) >= options.WatchBytesMax;

    public void Send(ServerFrame frame) => Send(frame, frame.CalculateSize());

    /// <summary>Queues a frame.</summary>
    /// <param name="bytes">The frame's size.</param>
    /// <param name="result">The reservation of a large frame, which this queue disposes.</param>
    public void Send(IMessage frame, int bytes, ResponseMemoryBudget.Share? result = null)
    {
        if (Interlocked.Add(ref _waitingBytes, bytes) > options.OutgoingBytesMax)
        {
            Overflowed = true;
            Abort();
        }

        if (!_waiting.Writer.TryWrite(new(frame, bytes, result)))
            result?.Dispose();
    }

    /// <summary>
    /// Queues an encoded batch of watch events that several watchers share. This method invokes no callbacks, so the
    /// caller can hold a lock.
    /// </summary>
    /// <returns>False if the queue has no room.</returns>
    public bool TrySendPage(long correlationId, ByteString page)
    {
        EncodedPageFrame frame = new() { CorrelationId = correlationId, WatchPage = page };
        int bytes = frame.CalculateSize();
        if (Interlocked.Read(ref _waitingBytes) + bytes > options.WatchBytesMax)
            return false;
        Interlocked.Add(ref _waitingBytes, bytes);
        return _waiting.Writer.TryWrite(new(frame, bytes));
    }

    /// <summary>
    /// Waits until the queue has room and then calls <paramref name="send"/>, which queues one large frame. Callers are
    /// served one at a time, so that a thousand watches or queries cannot all fill the queue at once.
    /// </summary>
    public async Task WhenRoomAsync(Action send, CancellationToken abandoned)
    {
        using ResponseMemoryBudget.Share turn = _turns.Open();
        await turn.ReserveAsync(1, abandoned);
        abandoned.ThrowIfCancellationRequested();
        await WhenRoomAsync(abandoned);
        send();
    }

    /// <summary>
    /// Completes when the send queue has room for a large frame. If the connection is lost, only cancellation ends the
    /// wait.
    /// </summary>
    public async Task WhenRoomAsync(CancellationToken abandoned)
    {
        while (HasNoRoom)
        {
            TaskCompletionSource room = new(TaskCreationOptions.RunContinuationsAsynchronously);
            room = Interlocked.CompareExchange(ref _room, room, null) ?? room;
            // Check again before waiting. A send may have completed just before the wait was registered, and that send
            // would not have signaled the wait.
            if (HasNoRoom)
                await room.Task.InCallerContext().WaitAsync(abandoned);
        }
    }

    /// <summary>Stops accepting frames. Frames that are already queued are still sent.</summary>
    public void Complete() => _waiting.Writer.TryComplete();

    /// <summary>Aborts the connection, and ends the send loop even if it is waiting for memory.</summary>
    public void Abort()
    {
        _isAborted = true;
        _waiting.Writer.TryComplete();
        channel.Abort();
    }

    /// <summary>
    /// Runs the send loop. The loop ends when the connection is lost, or when <see cref="Complete"/> has been called
    /// and the queue is empty.
    /// </summary>
    public async Task RunAsync()
    {
        try
        {
            while (await _waiting.Reader.WaitToReadAsync())
                await SendWaitingAsync();
        }
        catch (Exception e) when (IMessageChannel.IsLost(e))
        {
            // The read loop sees the same failure and reports it.
            Abort();
        }
    }

    public void Dispose()
    {
        _sendTimeout.Dispose();
        _bulk.Dispose();
        _waiting.Writer.TryComplete();
        while (_waiting.Reader.TryRead(out QueuedFrame unsent))
            unsent.Result?.Dispose();
    }

    private async Task SendWaitingAsync()
    {
        while (true)
        {
            while (_waiting.Reader.TryRead(out QueuedFrame next))
                Add(next);
            _bulk.MoveTo(_frames);
            if (_delayedGoodbye is not null && _frames.IsEmpty && _bulk.IsEmpty)
            {
                _frames.Add(_delayedGoodbye);
                _delayedGoodbye = null;
            }
            if (_frames.IsEmpty)
            {
                if (_bulk.IsEmpty || _isAborted)
                    return;
                await SingleThreadTaskCombinators.Delay(MemoryRetryDelay, TimeProvider.System);
                continue;
            }

            // After an exception, the buffer is not returned, because the channel might still read it.
            byte[] message = ArrayPool<byte>.Shared.Rent(Limits.MessageBytesMax);
            long before = _frames.PendingBytes;
            int written = _frames.WriteMessage(message);
            ArmSendTimeout();
            await channel.SendAsync(message.AsMemory(0, written), _sendTimeout.Token);
            ArrayPool<byte>.Shared.Return(message);
            Interlocked.Add(ref _waitingBytes, _frames.PendingBytes - before);
            if (!HasNoRoom)
                Interlocked.Exchange(ref _room, null)?.TrySetResult();
        }
    }

    // Batches of watch events use the low-priority queue even if they are small, so that the batches of one watch stay
    // in order.
    private void Add(QueuedFrame queued)
    {
        (IMessage frame, int bytes, _) = queued;
        _hasLargeResults |= bytes > MaxSmallBytes && frame is ServerFrame { Command: not null };
        if (_hasLargeResults && frame is ServerFrame { Goodbye: not null })
            _delayedGoodbye = frame;
        else if (bytes > MaxSmallBytes || frame is EncodedPageFrame or ServerFrame { WatchPage: not null })
            _bulk.Add(queued);
        else
            _frames.Add(frame, bytes);
    }

    // If the client does not read a message in time, the timeout aborts the connection.
    private void ArmSendTimeout()
    {
        if (!_sendTimeout.TryReset())
        {
            _sendTimeout.Dispose();
            _sendTimeout = new CancellationTokenSource();
        }
        _sendTimeout.CancelAfter(options.PingTimeout);
    }
}
