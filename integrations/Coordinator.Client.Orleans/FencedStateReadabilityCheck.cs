using Microsoft.Extensions.Logging;

namespace Coordinator.Client.Orleans;

/// <summary>Checks stored state at activation, so that no write silently replaces data that was not read.</summary>
internal static partial class FencedStateReadabilityCheck
{
    /// <summary>
    /// The greatest distance between a stored token and the current one that settles an ambiguous record. A token
    /// advances by one for each log entry, whereas a time in microseconds covers this distance in three hours.
    /// </summary>
    private const long MaxTokenAge = 10_000_000_000;

    /// <param name="token">The fencing token of this activation.</param>
    /// <param name="name">The name of the grain's lock.</param>
    /// <exception cref="InvalidOperationException">The state needs an explicit migration.</exception>
    public static void Check(IFencedState state, long token, string name, ILogger log)
    {
        Type value = state.GetType().GenericTypeArguments[0];
        if (state.IsBlank)
            throw IFencedState.Unreadable(value, "the storage serializer found neither a fencing token nor a value");
        if (!state.IsAmbiguous)
            return;
        if (state.Token > token || token - state.Token > MaxTokenAge)
        {
            throw IFencedState.Unreadable(value, FormattableString.Invariant(
                $"its number {state.Token} can be an unfenced field or another cluster's fencing token (if it is a token, delete the record)"));
        }
        LogReadAsToken(log, name, state.Token, value.Name);
    }

    [LoggerMessage(3170, LogLevel.Warning,
        "The state of {Name} was read as fenced state with the token {Token}. If that number is a field of an unfenced {Type}, the next write discards it")]
    private static partial void LogReadAsToken(ILogger log, string name, long token, string type);
}
