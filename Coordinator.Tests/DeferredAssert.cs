using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>
/// Checks a safety condition on disposal. <c>.ci/run</c> retries a process test that timed out, so a timeout must not
/// skip the check of results that the test has already recorded.
/// </summary>
internal sealed class DeferredAssert(Func<Task> check) : IAsyncDisposable
{
    public DeferredAssert(Action check)
        : this(() =>
        {
            check();
            return Task.CompletedTask;
        })
    {
    }

    /// <summary>Rethrows the failed assertion of a background task that the test has not awaited.</summary>
    public static DeferredAssert NoneFailed(IEnumerable<Task> tasks) =>
        new(() => tasks.FirstOrDefault(task => task.Exception?.InnerException is XunitException) ?? Task.CompletedTask);

    public async ValueTask DisposeAsync()
    {
        try
        {
            await check();
        }
        // The error replaces any failed assertion of the test, so it must not be retried either.
        catch (Exception e) when (e is not XunitException)
        {
            Assert.Fail($"The safety check did not complete. {e}");
        }
    }
}
