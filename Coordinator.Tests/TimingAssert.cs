namespace Coordinator.Tests;

/// <summary>
/// Asserts a condition that a stalled machine can violate, such as "no request timed out". The failure is a timeout,
/// which <c>.ci/run</c> retries in a process or availability test. Never use it for a safety condition.
/// </summary>
internal static class TimingAssert
{
    public static void True(bool condition, string message)
    {
        if (!condition)
            throw new TimeoutException(message);
    }
}
