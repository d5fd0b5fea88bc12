using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coordinator.Client.Machine;
using Coordinator.Client.Telemetry;
using Coordinator.Contracts;

namespace Coordinator.Client.Connection;

/// <summary>
/// The client of one group. It submits requests to the loop and converts completions into results and exceptions. This
/// class is thread-safe.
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

    /// <summary>The test platform, or <see langword="null"/> for the real machine.</summary>
    public IClientPlatform? Platform => _platform;

    public long? SessionId => Loop.SessionId;

    /// <summary>Runs an operation.</summary>
    /// <returns>The completion if it carries a response. Other completions are thrown as exceptions.</returns>
    public async Task<Completion> RunAsync(Operation operation, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        try
        {
            // Reject excess calls here so that they cannot accumulate in the inbox. The machine limits acquires itself,
            // because only it knows which of them count.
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
    /// Returns the items of a stream and resumes automatically after a lost connection. If the caller cancels or the
    /// cluster ends the stream, an exception is thrown after the items that were already delivered.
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
                // An item is consumed only when the consumer requests the next one. The Waits input reports the last
                // item.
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

    /// <summary>
    /// Releases a grant. The task completes when the release is confirmed, needs no confirmation, or times out.
    /// </summary>
    public Task ReleaseAsync(Holding holding) => FinishAsync(new ReleaseOperation(holding));

    /// <summary>
    /// Waits without a timeout until the cluster has confirmed an earlier release or has ended the session.
    /// </summary>
    public Task ReleasedAsync(Holding holding, CancellationToken cancellationToken) =>
        SubmitAsync(new ReleaseOperation(holding) { IsPatient = true }, cancellationToken);

    /// <inheritdoc cref="ReleaseAsync(Holding)"/>
    public Task ReleaseAsync(Lease lease) => FinishAsync(new ReleaseLeaseOperation(lease.Name, lease.Id, lease));

    /// <summary>Requests a shutdown and waits until the loop has finished its cleanup.</summary>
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

    /// <summary>
    /// Returns the exception for a failed completion, or <see langword="null"/> if the completion carries a response.
    /// </summary>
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
        new($"The client has reached its limit of {_openCallsMax} open requests. Reduce the concurrency or increase OpenRequestsMax.");

    private static ObjectDisposedException Disposed() => new(nameof(CoordinatorClient));
}
