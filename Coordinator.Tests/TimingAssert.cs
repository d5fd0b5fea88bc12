namespace Coordinator.Tests;

/// <summary>
/// Asserts that a deadline was met, such as "no request timed out". The failure is a timeout, which <c>.ci/run</c>
/// repeats once. Never use it for a safety condition, and use <see cref="HealthyHolderAssert"/> for a lost lock.
/// </summary>
internal static class TimingAssert
{
    public static void True(bool condition, string message)
    {
        if (!condition)
            throw new TimeoutException(message);
    }
}
