using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Client.Telemetry;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// Something that was granted to a session of this client, and is held until it is released or lost. Holding it never
/// excludes others by itself: whoever stores something under it passes <see cref="FencingToken"/> along, and the store
/// refuses a lower one than it has seen. Keep the handle for as long as you work under it, and dispose it: once nothing refers to
/// it any more it is lost, and released when it is collected.
/// </summary>
public abstract class HoldingHandle : IAsyncDisposable, IDisposable
{
    private readonly LossMonitor _monitor;
    private readonly ForgottenHandle _forgotten;
    private readonly Lazy<Task> _release;
    private readonly long _heldSince = ClientMetrics.Now();

    private protected HoldingHandle(ClientRuntime runtime, Holding holding)
    {
        Runtime = runtime;
        Holding = holding;
        _monitor = (LossMonitor)holding.Monitor!;
        _forgotten = new ForgottenHandle(runtime.Loop, _monitor);
        _release = new Lazy<Task>(BeginRelease);
    }

    /// <summary>For tests that put their own in its place.</summary>
    protected HoldingHandle()
    {
        Runtime = null!;
        Holding = null!;
        _monitor = null!;
        _forgotten = null!;
        _release = null!;
    }

    public virtual string Name => Holding.Name;

    /// <summary>The log index of the grant: grows with each exclusive grant of the name.</summary>
    public virtual long FencingToken => Holding.Grant.Token;

    /// <summary>
    /// The lowest token still held on the name when this was granted: its own if it is exclusive. A guard keeps the
    /// highest floor that it has seen and refuses tokens below it.
    /// </summary>
    public virtual long Floor => Holding is null ? FencingToken : Holding.Grant.Floors[0];

    /// <summary>The session that holds it.</summary>
    public virtual long SessionId => Holding.Session.Id;

    /// <summary>
    /// Cancelled when it can no longer be counted on: the session was lost, its deadline passed without an answer from
    /// the cluster, the maximum hold is over, somebody forced its release, or it was handed over. Never by a release. To ask for
    /// it looks at the clocks; if only the wall clock has passed the deadline, it waits for the cluster's word, for 1 s at most.
    /// </summary>
    public virtual CancellationToken LostToken => _monitor.CheckedLostToken();

    /// <summary>
    /// Whether it is certainly held, by a look at the clocks now; a token that was linked to <see cref="LostToken"/> may hear
    /// of a loss a moment later. See there for when this waits. False after a release.
    /// </summary>
    public virtual bool IsHeld => _release is not { IsValueCreated: true } && !LostToken.IsCancellationRequested;

    /// <summary>
    /// Cancelled when somebody asks that it be released; nothing else has changed then. <see cref="ReleaseReason"/> says
    /// why.
    /// </summary>
    public virtual CancellationToken ReleaseRequested => _monitor.ReleaseRequested;

    /// <summary>Null while nobody asks.</summary>
    public virtual string? ReleaseReason => _monitor.ReleaseReason;

    /// <summary>
    /// Until when it is certainly held if nothing more is heard from the cluster; moves on with each answered keep-alive,
    /// up to the end of the maximum hold, and is in the past once it is lost.
    /// </summary>
    public virtual DateTimeOffset ValidUntil => _monitor.ValidUntil;

    /// <summary>As <see cref="LostToken"/>, and no callback of that one, which may block, holds it up.</summary>
    internal CancellationToken LostApart => _monitor is null ? LostToken : _monitor.LostApart;

    /// <summary>If the client ends before this is released, it is not given back: it ends with its session's time to live.</summary>
    internal void OutlastClient()
    {
        if (Holding is not null)
            Holding.IsLeftToExpire = true;
    }

    /// <summary>Nothing was done under it: released, it is free at once, however long it was to be held at least.</summary>
    internal void LeaveUnused() => Holding.IsHandedOut = false;

    private protected bool HasReleaseStarted => _release is { IsValueCreated: true };

    internal ClientRuntime Runtime { get; }

    internal Holding Holding { get; }

    internal IReadOnlyList<long> Floors => Holding.Grant.Floors;

    /// <summary>To be called right before a write: throws unless <see cref="IsHeld"/>.</summary>
    /// <exception cref="OperationCanceledException">It is lost, or was released.</exception>
    public virtual void ThrowIfLost()
    {
        if (!IsHeld)
            throw new OperationCanceledException($"\"{Name}\" is not held any more.", LostToken);
    }

    /// <summary>
    /// Runs work while this handle is held. The work receives a token that is canceled when the handle is lost or
    /// <paramref name="cancellationToken"/> is canceled.
    /// </summary>
    /// <exception cref="LockLostException">
    /// The handle was already lost or released, and the work did not start. Or the handle was lost before the work
    /// ended, even if the work returned normally. If the work failed, its exception is the inner exception.
    /// </exception>
    public virtual Task RunAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken = default) =>
        WorkWhileHeld.RunAsync(Name, work, () => IsHeld, LostToken, cancellationToken);

    /// <summary>
    /// Gives it back; done when the cluster has confirmed it. May be called again. Doesn't fail when it is lost already;
    /// nor when the cluster doesn't answer within the request time-out: the client goes on trying, and the session's end
    /// releases it at the latest.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait for the confirmation, not the release.</param>
    [AsyncMethodBuilder(typeof(CallerTask))]
    public virtual async Task ReleaseAsync(CancellationToken cancellationToken = default) =>
        await _release.Value.WaitAsync(cancellationToken).ConfigureAwait(false);

    /// <summary><see cref="ReleaseAsync"/>.</summary>
    public virtual ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new ValueTask(ReleaseAsync());
    }

    /// <inheritdoc cref="CoordinatorClient.Dispose"/>
    public virtual void Dispose()
    {
        GC.SuppressFinalize(this);
        Blocking.Dispose(this);
    }

    /// <summary>
    /// Asks the cluster, however sure the clocks are: for who can't tell by its token alone whether somebody else has come since.
    /// </summary>
    /// <returns>Null: there is no answer.</returns>
    [AsyncMethodBuilder(typeof(CallerTask<>))]
    internal async Task<bool?> IsHeldInLogAsync(CancellationToken cancellationToken)
    {
        // A test's own handle has no cluster, and a machine that a test has stopped hears nothing.
        if (Holding is null || Runtime.Platform is { HearsNothing: true })
            return null;
        using CancellationTokenSource patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, LostToken);
        try
        {
            bool[] held = await Task.WhenAll(
                Enumerable.Range(0, Holding.Request.Names.Count).Select(part => IsHeldInLogAsync(part, patience.Token))).ConfigureAwait(false);
            return Array.TrueForAll(held, one => one);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
        catch (Exception e) when (e is CoordinatorException or TimeoutException or ObjectDisposedException)
        {
            return null;
        }
    }

    private async Task<bool> IsHeldInLogAsync(int part, CancellationToken cancellationToken)
    {
        ResourceKey key = Holding.Request.KeyOf(part);
        Query query = new() { GetLock = new GetLock { Kind = key.Kind, Name = key.Name, SessionId = SessionId } };
        // A probe: it is no less true while the client has many other requests open.
        Completion completion = await Runtime.RunAsync(new QueryOperation(query) { IsProbe = true }, cancellationToken).ConfigureAwait(false);
        return ((Completion.Read)completion).Answer.Locks.SelectMany(described => described.Holders)
            .Any(holder => holder.SessionId == SessionId && holder.Token == FencingToken);
    }

    private Task BeginRelease()
    {
        _forgotten.Dispose();
        _monitor.Dispose();
        ClientMetrics.Released(Holding.Request.Kind, _heldSince);
        return Runtime.ReleaseAsync(Holding);
    }
}
