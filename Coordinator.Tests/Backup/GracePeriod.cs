using Coordinator.Client;

namespace Coordinator.Tests.Backup;

/// <summary>Helps to test a cluster that grants no locks after a restore.</summary>
internal static class GracePeriod
{
    /// <summary>
    /// Returns the exception with which the server ends a brief wait. On a busy machine, the client can give up before
    /// the server responds, so this method then waits again.
    /// </summary>
    public static async Task<CoordinatorException> RejectionOfWaitAsync(CoordinatorClient client, string name)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        while (true)
        {
            Exception failure = await Assert.ThrowsAnyAsync<Exception>(() => client.Locks.AcquireAsync(name, TimeSpan.FromMilliseconds(200), timeout.Token));
            if (failure is not (LockNotAcquiredException or CoordinatorTimeoutException))
                return Assert.IsType<CoordinatorException>(failure);
        }
    }
}
