using Coordinator.Client.Machine;

namespace Coordinator.Client.Connection;

/// <summary>
/// A caller that waits for its request's completion. What awaits it goes on at once, on the client's own thread: only the
/// client's own code may, see <see cref="CallerTask{T}"/>.
/// </summary>
internal class PendingCall(Operation operation)
{
    private readonly TaskCompletionSource<Completion> _end = new();
    private ClientLoop? _passedOnTo;
    private bool _isCancelled;

    public Operation Operation { get; } = operation;

    /// <summary>Where it is answered, once it was passed on to another group's; null: where it was submitted.</summary>
    public ClientLoop? PassedOnTo
    {
        get => Volatile.Read(ref _passedOnTo);
        set => Volatile.Write(ref _passedOnTo, value);
    }

    /// <summary>It gives something back: see <see cref="IClientPlatform.Finishing"/>.</summary>
    public bool IsFinishing { get; init; }

    /// <summary>Perhaps before it was even submitted.</summary>
    public bool IsCancelled
    {
        get => Volatile.Read(ref _isCancelled);
        set => Volatile.Write(ref _isCancelled, value);
    }

    public Task<Completion> Task => _end.Task;

    public virtual void End(Completion completion) => _end.TrySetResult(completion);

    public virtual void Fail(Exception fault) => _end.TrySetException(fault);
}
