using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Coordinator.Replica.Hosting.Instances;
using Coordinator.Server.OrleansHosting;
using Coordinator.Transport.Channels;
using Google.Protobuf;
using Orleans.Runtime;

namespace Coordinator.Server.Instances.Direct.Streams;

/// <summary>
/// Opens streams to the primary instance for an instance whose first silo is still starting. It has a thread of its
/// own, because the application is already running. This type is thread-safe.
/// </summary>
/// <remarks>
/// Invariant: the client is routed only to a primary instance that has agreed to delay its own stop until this object
/// is disposed. A deployment can therefore stop the last old instance as soon as the application responds.
/// </remarks>
[SuppressMessage("Reliability", "CA2213", Justification = "The CancellationTokenSource has no timer, and its wait handle is not used.")]
internal sealed class JoiningInstanceRoute(InstanceDatabase database, SiloTlsCertificateManager keys, ByteString greeting, ILogger log) : IDisposable
{
    /// <summary>How long the silo's start waits at most for the handshake, and then for the application.</summary>
    private static readonly TimeSpan HeadStart = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan IdleCheckInterval = TimeSpan.FromMilliseconds(40);
    private static readonly TimeSpan PrimaryCheckInterval = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _disposed = new();
    private readonly TaskCompletionSource _accepted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile SiloAddress? _primary;
    private volatile bool _hasHeadStartEnded;

    /// <summary>Whether <see cref="ConnectAsync"/> has returned, so that the silo is starting.</summary>
    public bool HasHeadStartEnded => _hasHeadStartEnded;

    /// <summary>The client's open streams, which the silo's <see cref="PrimaryStreamConnector"/> takes over.</summary>
    public ConcurrentDictionary<StreamToPrimaryInstance, SiloAddress> Streams { get; } = [];

    /// <summary>Contacts the primary instance, and returns when the silo should start.</summary>
    /// <param name="reached">Receives each usable route, even after this method has returned.</param>
    public async Task ConnectAsync(Action<string> reached, TimeProvider time, CancellationToken cancellationToken)
    {
        new Thread(() => Run(reached)) { IsBackground = true, Name = "Coordinator join" }.UnsafeStart();

        // Without a primary instance, only the silo can serve the client.
        if (await Task.WhenAny(_lost.Task, _accepted.Task, Task.Delay(HeadStart, time, cancellationToken)) == _accepted.Task)
            await WaitWhileApplicationIsBusyAsync(time, cancellationToken);

        cancellationToken.ThrowIfCancellationRequested();
        _hasHeadStartEnded = true;
    }

    /// <inheritdoc cref="StreamToPrimaryInstance(TimeSpan, Action, Action{StreamToPrimaryInstance})"/>
    public IMessageSocket Open(TimeSpan maxStall, Action stalled, CancellationToken aborted)
    {
        if (_primary is not { } primary || _disposed.IsCancellationRequested)
            throw new IOException("No primary instance is known to accept a stream.");

        StreamToPrimaryInstance stream = new(maxStall, stalled, closed => Streams.TryRemove(closed, out _));
        try
        {
            Streams[stream] = primary;
            stream.Connect(primary.Endpoint, keys, greeting.Span, aborted);
            return stream;
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    /// <summary>Opens a stream that closes with this object, so that its client then moves to the silo.</summary>
    public IMessageSocket OpenUntilJoined(TimeSpan maxStall, Action stalled, CancellationToken aborted)
    {
        IMessageSocket stream = Open(maxStall, stalled, aborted);
        _disposed.Token.Register(stream.Abort);
        return stream;
    }

    /// <summary>Allows the primary instance to stop. The streams of <see cref="Open"/> stay open.</summary>
    public void Dispose() => _disposed.Cancel();

    /// <remarks>
    /// After 100 ms without a new method, the runtime starts to count the calls of all methods that have run. The
    /// silo's start would then queue thousands of them for optimization, ahead of the application's requests.
    /// </remarks>
    private async Task WaitWhileApplicationIsBusyAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        long startedAt = time.GetTimestamp();
        while (!_lost.Task.IsCompleted && time.GetElapsedTime(startedAt) < HeadStart)
        {
            TimeSpan usedBefore = Environment.CpuUsage.TotalTime;
            await Task.Delay(IdleCheckInterval, time, cancellationToken);
            if (Environment.CpuUsage.TotalTime - usedBefore < IdleCheckInterval / 5)
                return;
        }
    }

    private void Run(Action<string> reached)
    {
        do
        {
            try
            {
                if (TryFindPrimary() is { } primary)
                    Follow(primary, reached);
            }
            // An unhandled exception would end the application's process. The silo reports every lasting failure.
            catch (Exception e)
            {
                if (!_disposed.IsCancellationRequested)
                    InstanceLogMessages.PrimaryNotFound(log, e.Message);
            }

            _lost.TrySetResult();
        }
        while (MustFindSuccessor());
    }

    /// <summary>Waits for the next attempt. The client's sessions must not depend on the speed of the silo.</summary>
    private bool MustFindSuccessor()
    {
        if (!_accepted.Task.IsCompleted)
            return false;

        Thread.Sleep(InstanceLifecycle.RetryDelay);
        return !_disposed.IsCancellationRequested;
    }

    /// <summary>Returns null if the database names no primary instance, or is unavailable.</summary>
    private SiloAddress? TryFindPrimary()
    {
        try
        {
            List<InstanceMembershipEntry> listed = database.UseTables(
                connection => UnreachableInstanceDetector.ReadAsync(connection, CancellationToken.None).GetAwaiter().GetResult(),
                InstanceStreamProtocol.HandshakeTimeout);
            return listed.Find(one => one.IsPrimary) is { } found ? SiloAddress.New(found.Place, found.Generation) : null;
        }
        // A failed lookup must not close the stream for which the primary instance waits.
        catch (Exception e)
        {
            InstanceLogMessages.PrimaryNotFound(log, e.Message);
            return null;
        }
    }

    /// <summary>Routes the client to an instance, and blocks until the stream closes or a successor exists.</summary>
    private void Follow(SiloAddress primary, Action<string> reached)
    {
        using StreamToPrimaryInstance stream = new(InstanceStreamProtocol.HandshakeTimeout, stalled: () => { }, closed: _ => { });
        using CancellationTokenRegistration registration = _disposed.Token.Register(stream.Abort);
        using CancellationTokenSource handshake = new(InstanceStreamProtocol.HandshakeTimeout);
        if (!stream.Connect(primary.Endpoint, keys, [.. greeting.Span, InstanceStreamProtocol.Joining], handshake.Token))
            throw new IOException("The primary instance runs a version that does not wait for joining instances.");

        _primary = primary;
        reached(PrimaryStreamConnector.RouteTo(primary));
        _accepted.TrySetResult();
        AbortStreamsToOthers(primary);

        // A lost or paused machine does not close its streams.
        while (!stream.WaitForClose(PrimaryCheckInterval))
        {
            if (TryFindPrimary() is { } current && !current.Equals(primary))
                return;
        }
    }

    private void AbortStreamsToOthers(SiloAddress primary)
    {
        foreach ((StreamToPrimaryInstance stream, SiloAddress target) in Streams)
        {
            if (!target.Equals(primary))
                stream.Abort();
        }
    }
}
