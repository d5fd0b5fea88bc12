namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>
/// One application that takes locks through one of the product's APIs. An adapter does only what the documentation
/// requires of that API's users, so that <see cref="CallerContractTests"/> checks the product's safeguards.
/// </summary>
internal interface ILockCaller : IAsyncDisposable
{
    /// <returns>The grant, or null if the API reports that the lock was not acquired.</returns>
    Task<CallerGrant?> TryAcquireAsync(string name, TimeSpan wait, CancellationToken cancellationToken = default);

    /// <summary>Returns whether the API uses this exception to report that the cluster did not respond.</summary>
    bool IsOutage(Exception exception);

    /// <summary>Withholds all responses from the caller. Its requests still reach the cluster.</summary>
    void HoldResponses();

    /// <summary>Ends <see cref="HoldResponses"/>, and either discards or delivers the withheld responses.</summary>
    void ResumeResponses(bool discardsHeld);

    /// <summary>Prevents all further requests, including cleanup, as if the caller's process was killed.</summary>
    Task KillAsync();
}

/// <summary>A lock that an <see cref="ILockCaller"/> holds.</summary>
internal sealed record CallerGrant(long FencingToken, Func<Task> ReleaseAsync);
