using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Server.Links;

namespace Coordinator.Silo.Links;

/// <summary>This silo's link to one other silo, across all of its connections.</summary>
/// <remarks>
/// The silo with the lower id opens the link. The other silo announces itself with a knock, which uses the same
/// handshake. Two connections of a pair therefore never cross, and each process is identified before it is linked.
/// There is one connection at a time, and the host is notified of its end before the next begins.
/// </remarks>
[SuppressMessage("Reliability", "CA1001", Justification = "It needs no disposal unless its wait handle is used.")]
internal sealed class SiloLink(LinkContext context, LinkPeer peer)
{
    private readonly SemaphoreSlim _admission = new(1, 1);
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly ExponentialBackoff _backoff = new(context.Options.BackoffMin, context.Options.BackoffMax);
    private readonly LinkCounters _counters = new();
    private readonly Lock _telling = new();
    private volatile LinkConnection? _current;
    private SiloFacts? _facts;
    private long _reportedAt;

    public LinkStatus Status => _counters.Read(_current is not null);

    /// <summary>Sends a message, or drops it and notifies the host. This method never blocks.</summary>
    public void Send(Envelope envelope)
    {
        if (_current is { } connection && connection.TrySend(envelope))
            return;
        _counters.Dropped();
        if (envelope.Message.Type == MessageType.Snap)
            context.Handlers.SnapshotFailed(envelope);
        long now = context.Time.GetTimestamp(), last = Interlocked.Read(ref _reportedAt);
        if ((last == 0 || context.Time.GetElapsedTime(last, now) >= context.Options.UnreachableInterval)
            && Interlocked.CompareExchange(ref _reportedAt, now, last) == last)
        {
            context.Handlers.Unreachable(peer.SiloId);
        }
    }

    /// <summary>Sends the facts to the other silo now and at the start of each later connection.</summary>
    public void Tell(SiloFacts facts)
    {
        lock (_telling)
        {
            _facts = facts;
            _current?.Tell(facts);
        }
    }

    public IAsyncEnumerable<ForwardedAnswer> ForwardAsync(ForwardedRequest request, CancellationToken abandoned) =>
        _current is { } connection
            ? connection.Forwards.AskAsync(request, abandoned)
            : new[] { OutgoingForwards.NotReached(peer.SiloId) }.ToAsyncEnumerable();

    /// <summary>
    /// Keeps the link open, or knocks so that the other silo opens it, until <paramref name="stopping"/> is canceled.
    /// </summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        HandshakeDialer dialer = new(context, peer);
        while (!stopping.IsCancellationRequested)
        {
            if (_current is { } connection)
                await connection.Ended;
            else
                await HandleDialAsync(await dialer.DialAsync(stopping), stopping);
            await PauseAsync(stopping);
        }
        if (_current is { } last)
        {
            last.Close();
            await last.Ended;
        }
    }

    /// <summary>
    /// Decides whether to accept a caller that has authenticated as the other silo, and runs the connection that it
    /// opens.
    /// </summary>
    public async Task AcceptAsync(
        HandshakeResult handshake, Func<(LinkRefusal, string), Task> sendVerdict, CancellationToken deadline, CancellationToken stopping)
    {
        Task running = Task.CompletedTask;
        await _admission.WaitAsync(deadline);
        try
        {
            (LinkRefusal Refusal, string) verdict = await DecideAsync(handshake, stopping);
            await sendVerdict(verdict);
            if (verdict.Refusal == LinkRefusal.Accepted && handshake.Purpose == LinkPurpose.OpenLink)
                running = RunConnectionAsync(handshake, stopping);
            else if (verdict.Refusal == LinkRefusal.Accepted)
                _wake.Writer.TryWrite(true);
        }
        finally
        {
            _admission.Release();
        }
        await running;
    }

    // A second process is rejected while a live process holds the silo id (rule 27). A dead process's link is aborted
    // without waiting for it to time out.
    private async Task<(LinkRefusal, string)> DecideAsync(HandshakeResult handshake, CancellationToken stopping)
    {
        if (stopping.IsCancellationRequested)
            return (LinkRefusal.SiloStopping, $"Server {context.Options.SiloId} is stopping.");
        if (_current is not { } holder)
            return (LinkRefusal.Accepted, "");
        bool same = holder.Process == handshake.Process;
        if (!(same && handshake.Purpose == LinkPurpose.OpenLink) && await holder.IsAliveAsync(context.Options.AliveWait))
        {
            return same
                ? (LinkRefusal.Accepted, "")
                : (LinkRefusal.SiloIdTaken, $"Another process is already running as server {handshake.Silo} and has just responded to server {context.Options.SiloId}. Stop that process, or give this server a different id.");
        }
        holder.Abort(same ? "The other server is reopening the link." : "The other server has restarted.");
        await holder.Ended;
        return (LinkRefusal.Accepted, "");
    }

    private async Task RunConnectionAsync(HandshakeResult handshake, CancellationToken stopping)
    {
        LinkConnection connection = new(handshake, context, _counters);
        long since = context.Time.GetTimestamp();
        // Hold the lock so that newer facts cannot be sent before these.
        lock (_telling)
        {
            _current = connection;
            if (_facts is { } facts)
                connection.Tell(facts);
        }
        context.Log.LinkIsUp(peer.SiloId);
        context.Handlers.LinkUp(peer.SiloId);
        string reason = "The link failed with an internal error.";
        try
        {
            using CancellationTokenRegistration closing = stopping.UnsafeRegister(_ => connection.Close(), null);
            reason = await connection.RunAsync();
        }
        catch (Exception e)
        {
            // A handler threw. Log the exception here, because callers only wait for the connection to end.
            context.Log.LinkFailed(e, peer.SiloId);
        }
        _current = null;
        context.Handlers.LinkLost(peer.SiloId);
        if (context.Time.GetElapsedTime(since) >= context.Options.DeadAfter)
            _backoff.Reset();
        context.Log.LinkIsLost(peer.SiloId, reason);
        await connection.FinishAsync();
    }

    private async Task HandleDialAsync(DialOutcome outcome, CancellationToken stopping)
    {
        switch (outcome)
        {
            case DialOutcome.Agreed({ Purpose: LinkPurpose.OpenLink } handshake):
                await RunConnectionAsync(handshake, stopping);
                break;
            case DialOutcome.Refused(LinkRefusal refusal, string message, bool proved):
                if (context.LogLimiter.Allows(peer.SiloId, refusal))
                    context.Log.RefusedBy(peer.SiloId, refusal, message);
                if (proved)
                    context.Handlers.Refused(peer.SiloId, refusal, message);
                break;
            case DialOutcome.NotReached(string reason):
                if (!stopping.IsCancellationRequested && context.LogLimiter.Allows(peer.SiloId, LinkProblem.NotReached))
                    context.Log.NotReached(peer.SiloId, peer.Address, reason);
                break;
        }
    }

    private async Task PauseAsync(CancellationToken stopping)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        await Task.WhenAny(
            Task.Delay(_backoff.NextDelayWithJitter(), context.Time, over.Token),
            _wake.Reader.WaitToReadAsync(over.Token).AsTask());
        if (_wake.Reader.TryRead(out _))
            _backoff.Reset();
        await over.CancelAsync();
    }
}
