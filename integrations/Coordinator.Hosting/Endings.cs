using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>Classifies the exceptions of work that was requested to stop.</summary>
internal static class Endings
{
    /// <summary>
    /// Returns whether an exception is the expected reaction to a stop request or a lost lock. That is a cancellation,
    /// which some libraries wrap in their own exceptions, or a fence that rejected the token.
    /// </summary>
    public static bool IsOrderly(Exception e) => e is OperationCanceledException or LockLostException
        || (e is AggregateException several ? several.InnerExceptions.All(IsOrderly) : e.InnerException is { } inner && IsOrderly(inner));
}
