using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Contracts.Framing;
using Coordinator.Grains;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Silo.Links;

/// <summary>
/// One open link, from its handshake to its end. Invariant: when <see cref="RunAsync"/> has ended, nothing of it is left,
/// and nothing more is handed on from it.
/// </summary>
[SuppressMessage("Reliability", "CA1001", Justification = "It holds nothing unless its wait handle is used.")]
internal sealed class LinkConnection
{
    private const int ChecksPerPing = 2;
    private const long ClockUsMax = 253_402_300_799_999_999; // The end of year 9999, as of all dates here.
    private static readonly TimeSpan CloseGrace = TimeSpan.FromMilliseconds(500);

    private readonly HandshakeResult _handshake;
    private readonly LinkContext _context;
    private readonly LinkCounters _counters;
    private readonly LinkSocket _socket;
    private readonly LinkOutbox _outbox;
    private readonly ForwardedCalls _calls;
    private readonly FrameDecoder<LinkFrame> _decoder;
    private readonly SnapshotAssembler _snapshot;
    private readonly SiloFactsUpdates _told = new();
    private readonly ConcurrentDictionary<long, TaskCompletionSource> _asked = new();
    private readonly CancellationTokenSource _aborted = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _heard;
    private int _checks;
    private PingTime? _lastPing;
    private (long Heard, long Sending) _seen;
    private (int Silent, int Stuck) _failedChecks;
    private string? _reason;

    public LinkConnection(HandshakeResult handshake, LinkContext context, LinkCounters counters)
    {
        _handshake = handshake;
        _context = context;
        _counters = counters;
        _socket = handshake.OpenSocket();
        _outbox = new LinkOutbox(_socket, context, handshake.Silo, counters);
        _calls = new ForwardedCalls(_outbox, context, handshake.Silo);
        Forwards = new OutgoingForwards(_outbox, context.Options, handshake.Silo);
        int frameBytesMax = context.Options.FrameBytesMax;
        _decoder = FrameDecoder.ForLink(new ReassemblyLimits(frameBytesMax, (int)Math.Min(2L * frameBytesMax, int.MaxValue)));
        _snapshot = new SnapshotAssembler(context.Options.SnapshotBytesMax);
    }

    public ByteString Process => _handshake.Process;

    public OutgoingForwards Forwards { get; }

    /// <summary>
    /// Completes, and never fails, when nothing more is handed on from this connection and the host knows of its end.
    /// </summary>
    public Task Ended => _ended.Task;

    public bool TrySend(Envelope envelope) => _outbox.TrySend(envelope);

    /// <summary>Not thread-safe.</summary>
    public void Tell(SiloFacts facts)
    {
        foreach (SiloFacts piece in _told.Next(facts))
            _outbox.Send(new LinkFrame { Facts = piece });
    }

    /// <summary>Whether the process on the other side answers within the time, over this very link.</summary>
    public async Task<bool> IsAliveAsync(TimeSpan patience)
    {
        TaskCompletionSource answered = new(TaskCreationOptions.RunContinuationsAsynchronously);
        long number = _outbox.Ping(ping => _asked[ping] = answered);
        Task first = await Task.WhenAny(answered.Task, _ended.Task, Task.Delay(patience, _context.Time));
        _asked.TryRemove(number, out _);
        return first == answered.Task;
    }

    public void Abort(string reason)
    {
        Interlocked.CompareExchange(ref _reason, reason, null);
        _aborted.Cancel();
    }

    /// <summary>Sends what waits, and closes.</summary>
    public void Close()
    {
        Interlocked.CompareExchange(ref _reason, "This silo closed it.", null);
        _outbox.Complete();
        _aborted.CancelAfter(CloseGrace);
    }

    /// <summary>Hands on what comes, until the connection ends.</summary>
    /// <returns>Why it ended.</returns>
    public async Task<string> RunAsync()
    {
        Task sending = SendAsync();
        // All links share a timer, and so wake the process once for all.
        var ticks = TickSource.Of(_context.Time, _context.Options.PingInterval / ChecksPerPing);
        Action check = CheckLiveness;
        ticks.Add(check);
        try
        {
            string? problem = await ReadAsync();
            Interlocked.CompareExchange(ref _reason, problem ?? "The other silo closed it.", null);
        }
        catch (Exception e) when (IsLost(e))
        {
            Interlocked.CompareExchange(ref _reason, e.Message, null);
        }
        finally
        {
            _aborted.Cancel();
            _handshake.Socket.Abort();
            await sending;
            ticks.Remove(check);
            _socket.Dispose();
        }
        return _reason!;
    }

    /// <summary>Settles what was under way; to be called once, when <see cref="RunAsync"/> has ended.</summary>
    public async Task FinishAsync()
    {
        try
        {
            Forwards.FailAll();
            foreach (Envelope snapshot in _outbox.TakeUndelivered())
                _context.Handlers.SnapshotFailed(snapshot);
        }
        finally
        {
            _ended.TrySetResult();
        }
        await _calls.EndAsync();
    }

    internal static bool IsLost(Exception e) =>
        e is WebSocketException or OperationCanceledException or IOException or ObjectDisposedException;

    private async Task SendAsync()
    {
        try
        {
            await _outbox.RunAsync(_aborted.Token);
            await _handshake.Socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, _aborted.Token);
        }
        catch (Exception e) when (IsLost(e))
        {
            Abort(e.Message);
        }
    }

    private async Task<string?> ReadAsync()
    {
        List<LinkFrame> frames = [];
        while (true)
        {
            LinkRead read = await _socket.ReceiveAsync(_aborted.Token);
            if (read.Problem is not null || read.Bytes.IsEmpty)
                return read.Problem;
            _counters.Received(read.Bytes.Length);
            Interlocked.Increment(ref _heard);
            FramingError? error = _decoder.Decode(read.Bytes.Span, frames);
            foreach (LinkFrame frame in frames)
            {
                if (Handle(frame) is { } problem)
                    return problem;
            }
            frames.Clear();
            if (error is not null)
                return error.Message;
        }
    }

    /// <returns>Null, or what is wrong: the link can't be used any further.</returns>
    private string? Handle(LinkFrame frame)
    {
        string? problem = null;
        switch (frame.BodyCase)
        {
            case LinkFrame.BodyOneofCase.Envelope:
                Deliver(EnvelopeCodec.FromWire(frame.Envelope, out string? refused), refused);
                break;
            case LinkFrame.BodyOneofCase.SnapshotBegin:
                Deliver(_snapshot.Begin(frame.SnapshotBegin, out problem), null);
                break;
            case LinkFrame.BodyOneofCase.SnapshotChunk:
                Deliver(_snapshot.Add(frame.SnapshotChunk, out problem), null);
                break;
            case LinkFrame.BodyOneofCase.Facts:
                _context.Handlers.FactsReceived(_handshake.Silo, frame.Facts);
                break;
            case LinkFrame.BodyOneofCase.Request:
                return _calls.Begin(frame.CorrelationId, frame.Request);
            case LinkFrame.BodyOneofCase.Answer:
                Forwards.AnswerReceived(frame.CorrelationId, frame.Answer);
                break;
            case LinkFrame.BodyOneofCase.Abandon:
                _calls.Abandon(frame.CorrelationId);
                break;
            case LinkFrame.BodyOneofCase.Ping:
                _outbox.Send(new LinkFrame { Pong = new LinkPing { Number = frame.Ping.Number, ClockUs = MicrosecondsOf(_context.Time.GetUtcNow()) } });
                break;
            case LinkFrame.BodyOneofCase.Pong:
                PongReceived(frame.Pong.Number);
                CompareClocks(frame.Pong);
                break;
            default:
                return $"A frame {frame.BodyCase} does not belong on an open link.";
        }
        return problem;
    }

    // One envelope that this version can't read is no reason to lose all the others.
    private void Deliver(Envelope? envelope, string? refused)
    {
        if (envelope is not null)
            _context.Handlers.Received(_handshake.Silo, envelope);
        else if (refused is not null && _context.LogLimiter.Allows(_handshake.Silo, LinkProblem.BadEnvelope))
            _context.Log.BadEnvelope(_handshake.Silo, refused);
    }

    private void PongReceived(long number)
    {
        _outbox.PongReceived(number);
        if (_asked.TryRemove(number, out TaskCompletionSource? asked))
            asked.TrySetResult();
    }

    private void CompareClocks(LinkPing pong)
    {
        if (pong.ClockUs is > 0 and <= ClockUsMax && _lastPing is { } ping && ping.Number == pong.Number)
        {
            _counters.ClocksCompared(ClockOffset.AtLeast(
                ping.Sent, DateTimeOffset.UnixEpoch + TimeSpan.FromMicroseconds(pong.ClockUs), _context.Time.GetUtcNow()));
        }
    }

    private static long MicrosecondsOf(DateTimeOffset time) => (time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    // Counts checks, not elapsed time: after a pause of this process, what has arrived meanwhile is read before the
    // link is given up.
    private void CheckLiveness()
    {
        bool wasSilent = !Exchange(ref _seen.Heard, Interlocked.Read(ref _heard));
        bool isStuck = !Exchange(ref _seen.Sending, _outbox.MessageBeingSent) && _seen.Sending != 0;
        _failedChecks = (wasSilent ? _failedChecks.Silent + 1 : 0, isStuck ? _failedChecks.Stuck + 1 : 0);
        double checksMax = ChecksPerPing * (_context.Options.DeadAfter / _context.Options.PingInterval);
        // The pings of one side and the answers to them tell both that the other lives.
        if (++_checks % ChecksPerPing == 0 && (_handshake.IsDialer || _failedChecks.Silent >= ChecksPerPing || _outbox.AwaitsPong))
            _outbox.Ping(number => Volatile.Write(ref _lastPing, new PingTime(number, _context.Time.GetUtcNow())));
        // In a task of its own: the other links wait for their check on the same timer.
        if (_failedChecks.Silent >= checksMax)
            _ = Task.Run(() => Abort($"Nothing was heard for {_context.Options.DeadAfter.TotalSeconds} s."));
        else if (_failedChecks.Stuck >= checksMax)
            _ = Task.Run(() => Abort($"A message could not be sent for {_context.Options.DeadAfter.TotalSeconds} s."));
    }

    private sealed record PingTime(long Number, DateTimeOffset Sent);

    /// <returns>Whether that changed it.</returns>
    private static bool Exchange(ref long last, long now)
    {
        bool changed = last != now;
        last = now;
        return changed;
    }
}
