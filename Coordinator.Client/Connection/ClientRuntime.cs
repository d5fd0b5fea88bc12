using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coordinator.Client.Machine;
using Coordinator.Client.Telemetry;
using Coordinator.Contracts;

namespace Coordinator.Client.Connection;

/// <summary>
/// The client of one group: hands requests to the loop and turns completions into results and exceptions. Thread-safe.
/// </summary>
internal sealed class ClientRuntime : IAsyncDisposable
{
    private readonly int _openCallsMax;
    private readonly IClientPlatform? _platform;
    private int _openCalls;

    public ClientRuntime(ClientGroups groups, int group)
    {
        _openCallsMax = groups.Options.OpenRequestsMax;
        _platform = groups.Options.Platform;
        Loop = new ClientLoop(groups, group, groups.Clock);
        Loop.Start();
    }

    public ClientLoop Loop { get; }

    /// <summary>Null: this machine.</summary>
    public IClientPlatform? Platform => _platform;

    public long? SessionId => Loop.SessionId;

    /// <returns>A completion that is an answer; all others become exceptions.</returns>
    public async Task<Completion> RunAsync(Operation operation, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        try
        {
            // Refused here, before the inbox: a flood of calls must not pile up in it. Of acquires only the machine knows which count.
            if (operation is not AcquireOperation && Interlocked.Increment(ref _openCalls) > _openCallsMax && !operation.IsAlwaysLetIn)
                throw TooMany();
            Activity? span = ClientSpans.Begin(operation);
            Completion? completion = null;
            try
            {
                completion = await SubmitAsync(operation, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                ClientSpans.End(span, completion);
            }
            return Problem(completion, cancellationToken) is { } problem ? throw problem : completion;
        }
        finally
        {
            if (operation is not AcquireOperation)
                Interlocked.Decrement(ref _openCalls);
        }
    }

    /// <summary>
    /// What the stream delivers, until its caller cancels or the cluster ends it: then with an exception, after
    /// everything that was delivered before. Goes on by itself over lost connections.
    /// </summary>
    public async IAsyncEnumerable<StreamItem> StreamAsync(
        StreamOperation stream, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        StreamCall call = new(stream);
        try
        {
            if (Interlocked.Increment(ref _openCalls) > _openCallsMax)
                throw TooMany();
            Loop.Post(new LoopInput(LoopInputKind.Submit, call));
            using CancellationTokenRegistration registration = RegisterCancel(call, cancellationToken);
            do
            {
                // Only when the consumer is back for the next one is it done with an item; of the last one its wait tells.
                StreamItem? last = null;
                while (call.TryRead(out StreamItem? item))
                {
                    if (last is not null)
                        Post(call, new LoopInput(LoopInputKind.Taken, call, Items: 1, Bytes: last.Bytes));
                    cancellationToken.ThrowIfCancellationRequested();
                    yield return last = item;
                }
                Task woken = call.WaitAsync();
                Post(call, new LoopInput(LoopInputKind.Waits, call, Items: last is null ? 0 : 1, Bytes: last?.Bytes ?? 0));
                await woken.ConfigureAwait(false);
            }
            while (call.HasItems);
            throw Problem(await call.Task.ConfigureAwait(false), cancellationToken)!;
        }
        finally
        {
            Post(call, new LoopInput(LoopInputKind.Cancel, call));
            Interlocked.Decrement(ref _openCalls);
        }
    }

    /// <summary>Ends when the release is confirmed, or needs or gets no confirmation.</summary>
    public Task ReleaseAsync(Holding holding) => FinishAsync(new ReleaseOperation(holding));

    /// <summary>After its release: ends when the cluster has heard of it, or has ended the session, however long that takes.</summary>
    public Task ReleasedAsync(Holding holding, CancellationToken cancellationToken) =>
        SubmitAsync(new ReleaseOperation(holding) { IsPatient = true }, cancellationToken);

    /// <inheritdoc cref="ReleaseAsync(Holding)"/>
    public Task ReleaseAsync(Lease lease) => FinishAsync(new ReleaseLeaseOperation(lease.Name, lease.Id, lease));

    /// <summary>The loop tidies up after itself; this waits for it.</summary>
    public ValueTask DisposeAsync()
    {
        Loop.Post(new LoopInput(LoopInputKind.Shutdown));
        return new ValueTask(Loop.Ended);
    }

    private Task<Completion> FinishAsync(Operation release) => SubmitAsync(release, CancellationToken.None, isFinishing: true);

    private async Task<Completion> SubmitAsync(Operation operation, CancellationToken cancellationToken, bool isFinishing = false)
    {
        PendingCall call = new(operation) { IsFinishing = isFinishing };
        Loop.Post(new LoopInput(LoopInputKind.Submit, call));
        using CancellationTokenRegistration registration = RegisterCancel(call, cancellationToken);
        return await call.Task.ConfigureAwait(false);
    }

    private CancellationTokenRegistration RegisterCancel(PendingCall call, CancellationToken cancellationToken) =>
        cancellationToken.UnsafeRegister(
            _ =>
            {
                call.IsCancelled = true;
                Post(call, new LoopInput(LoopInputKind.Cancel, call));
            },
            null);

    private void Post(PendingCall call, LoopInput input) => (call.PassedOnTo ?? Loop).Post(input);

    /// <summary>Null: no problem but an answer.</summary>
    private Exception? Problem(Completion completion, CancellationToken cancellationToken) => completion switch
    {
        Completion.Cancelled => new OperationCanceledException(cancellationToken),
        Completion.Stopped => Disposed(),
        Completion.TimedOut(var message, var refusal) => new CoordinatorTimeoutException(message) { Refusal = refusal },
        Completion.OutcomeUnknown(var message) => new CoordinatorOutcomeUnknownException(message),
        Completion.Refused { Code: ErrorCode.TooManyOpenRequests } => TooMany(),
        Completion.Refused(var code, var message, var quota) => Refusal.Of(code, message, quota: quota),
        Completion.StreamEnded(var code, var message, var compactedRevision, var quota) =>
            Refusal.Of(code, message, compactedRevision, quota),
        _ => null,
    };

    private TooManyOpenRequestsException TooMany() =>
        new($"This client has {_openCallsMax} open requests already.");

    private static ObjectDisposedException Disposed() => new(nameof(CoordinatorClient));
}
