using Coordinator.Grains.Storage;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// A peer in this silo, from its grain's activation to its deactivation: waits until its tombstone expires, activates its
/// storage, however long that takes, and runs its <see cref="PeerLoop"/>. Invariants: the loop runs only on an activation
/// that has committed (rule 2); a peer that was fenced off leaves a tombstone, and its grain is deactivated.
/// </summary>
internal sealed class HostedPeer : IAsyncDisposable
{
    private readonly OrleansGroup _group;
    private readonly Action<string> _leave;
    private readonly Action<SiloAddress> _move;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task<Task> _start;
    private readonly Task _beginning;
    private readonly Lazy<Task> _stop;
    private volatile PeerLoop? _loop;
    private long _ranSince;
    private int _isOver;

    /// <param name="leave">Deactivates the grain; must not block.</param>
    /// <param name="move">Migrates the grain to that silo, if possible; must not block.</param>
    public HostedPeer(OrleansGroup group, PeerKey key, Action<string> leave, Action<SiloAddress> move, ILogger log)
    {
        _group = group;
        _leave = leave;
        _move = move;
        _log = log;
        Key = key;
        // Without the execution context of the call that happened to activate the grain.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        _start = new Task<Task>(BeginAsync, TaskCreationOptions.DenyChildAttach);
        _beginning = _start.Unwrap();
        // Not on the grain's scheduler, which may end first.
        _stop = new Lazy<Task>(() => Task.Run(StopAsync));
    }

    public PeerKey Key { get; }

    public PeerLoop? Loop => _loop;

    public bool Runs => _loop is not null;

    /// <summary>Called once, when its group lists it: before that the group would miss both that it runs and that it has stopped.</summary>
    public void Start() => _start.Start(TaskScheduler.Default);

    /// <summary>False: the peer does not run, or its inbox is full; the message is lost.</summary>
    public bool TryPost(Envelope envelope) => _loop?.TryPost(envelope) ?? false;

    /// <summary>Role, leader or service of the peer has changed; does not block.</summary>
    public void Changed()
    {
        if (_loop is { Status: { Service: ServiceState.Stopped } status }
            && status.Detail is not (PeerLoop.OrderlyStop or PeerLoop.HasLeft))
        {
            GiveUp(status.Detail ?? "It has stopped.");
        }
        else if (_loop is { IsToBeRenewed: true } outdated && Interlocked.Exchange(ref _isOver, 1) == 0)
        {
            BeginLeaving(outdated.Status.Detail ?? "Its storage is old.");
        }
    }

    /// <summary>
    /// Stops the peer, then deactivates its grain. In this order, because Orleans waits for a grain's open calls before it
    /// deactivates it, and a call that waits for a lock is only answered when the loop stops.
    /// </summary>
    public async Task LeaveAsync(string why)
    {
        await DisposeAsync();
        _leave(why);
    }

    /// <summary>
    /// Stops the peer and migrates its grain to another silo. After a mere deactivation, the next message of a silo that
    /// has not heard of it would activate the peer here again.
    /// </summary>
    public async Task MoveAsync(SiloAddress to)
    {
        await DisposeAsync();
        _move(to);
    }

    /// <summary>For each caller it ends when the peer has stopped.</summary>
    public ValueTask DisposeAsync() => new(_stop.Value);

    /// <summary>Orleans does not tell a grain of its end if that comes while it is activated, or if its activation fails.</summary>
    public async Task StopAfterAsync(Task grainEnded)
    {
        await grainEnded.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _stop.Value.ConfigureAwait(false);
    }

    private async Task StopAsync()
    {
        await _stopping.CancelAsync();
        await _beginning;
        if (Interlocked.Exchange(ref _loop, null) is { } loop)
        {
            _group.Attach(this);
            await loop.DisposeAsync();
        }
        _group.StopHosting(this);
    }

    private async Task BeginAsync()
    {
        try
        {
            if (_group.Tombstones.LeftOf(Key) is { } left && left > TimeSpan.Zero)
                await Task.Delay(left, _group.Time, _stopping.Token);
            PeerDatabase database = await _group.OpenDatabaseAsync(Key.Peer, _stopping.Token);
            (ActivatedPeer activated, PeerAddition? addition) = await _group.LoadAsync(Key, database, _stopping.Token);
            _ranSince = _group.Time.GetTimestamp();
            _loop = _group.Run(this, activated, addition, database);
            _group.Attach(this);
            // The loop may have stopped before this peer was attached.
            Changed();
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The grain is deactivated before the peer has started.
        }
        catch (GroupStartException) when (_group.HasLeft(Key.Peer))
        {
            // A late message has activated the grain of a peer that has left.
            BeginLeaving(PeerLoop.HasLeft);
        }
        catch (Exception e) when (e is GroupStartException or CorruptRowException)
        {
            GiveUp(e.Message);
        }
        catch (Exception e)
        {
            OrleansLog.PeerNotActivated(_log, Key.ToString(), e);
            GiveUp(e.Message);
        }
    }

    private void GiveUp(string why)
    {
        if (Interlocked.Exchange(ref _isOver, 1) != 0)
            return;
        TimeSpan ran = _ranSince == 0 ? TimeSpan.Zero : _group.Time.GetElapsedTime(_ranSince);
        OrleansLog.Tombstone(_log, Key.ToString(), _group.Tombstones.Lay(Key, ran), why);
        BeginLeaving(why);
    }

    /// <summary>
    /// Not awaited: the caller is a turn of the loop, or the start, and both must end before the peer can stop.
    /// </summary>
    private void BeginLeaving(string why) => _ = Task.Run(() => LeaveAsync(why));
}
