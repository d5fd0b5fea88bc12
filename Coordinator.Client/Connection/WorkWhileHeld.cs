namespace Coordinator.Client.Connection;

/// <summary>
/// Runs work under a grant. The work starts only while the grant is held, and never succeeds after a loss.
/// </summary>
internal static class WorkWhileHeld
{
    /// <param name="isHeld">Checks the clocks, and cancels <paramref name="lost"/> if the deadline has passed.</param>
    /// <exception cref="LockLostException">
    /// The grant was not held at the start, or was lost before the work ended.
    /// </exception>
    public static async Task RunAsync(
        string name, Func<CancellationToken, Task> work, Func<bool> isHeld, CancellationToken lost, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(work);
        if (!isHeld())
            throw new LockLostException($"The work was not started because '{name}' was already {(lost.IsCancellationRequested ? "lost" : "released")}.");
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(lost, cancellationToken);
        try
        {
            await work(either.Token).ConfigureAwait(false);
        }
        // Libraries wrap a cancellation in their own exceptions, and interrupted work can fail in any way.
        catch (Exception e) when (e is not LockLostException && IsLost())
        {
            throw Lost(e);
        }
        // Work that polls the token returns normally, although it may be incomplete.
        if (IsLost())
            throw Lost(null);

        // A release is not a loss: the work may release the handle as its last step.
        bool IsLost() => !isHeld() && lost.IsCancellationRequested;

        LockLostException Lost(Exception? cause) => new($"'{name}' was lost before the work ended. The work may be incomplete.", cause);
    }
}
