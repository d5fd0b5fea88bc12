namespace Coordinator.Fences.Npgsql;

/// <summary>
/// Remembers the transaction in which a thread last asserted a fence. A thread that blocks on that transaction cannot
/// also end it. Invariant: the record passes to a later call only if the thread has not left the calling code since.
/// </summary>
/// <remarks>
/// Asynchronous calls have no such record. A call that its own caller awaits cannot be distinguished from a concurrent
/// task under the same lock, which must be allowed to wait.
/// </remarks>
internal sealed class SynchronousFenceCaller
{
    private static readonly AsyncLocal<SynchronousFenceCaller?> Latest = new(change =>
    {
        if (change is { ThreadContextChanged: true, PreviousValue: { } left } && left._thread == Thread.CurrentThread)
            left._thread = null;
    });

    private Thread? _thread = Thread.CurrentThread;

    public static SynchronousFenceCaller? Current => Latest.Value is { } caller && caller._thread == Thread.CurrentThread ? caller : null;

    /// <summary>PostgreSQL's ID of the transaction, which might have ended.</summary>
    public string? TransactionId { get; set; }

    /// <summary>Begins a synchronous call. An async method would discard the record when it returns.</summary>
    public static void Enter() => Latest.Value = new SynchronousFenceCaller { TransactionId = Current?.TransactionId };
}
