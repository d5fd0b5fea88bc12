using System.Collections.Frozen;

namespace Coordinator.Server.Instances;

/// <summary>
/// Wraps the application's logger factory and suppresses the silo's informational messages, which would add hundreds of
/// lines at each start.
/// </summary>
/// <remarks>
/// Orleans warnings are logged at debug level. These warnings concern calls to an instance that has just exited, or
/// runtime settings that the application controls. If a problem affects locks or settings, the silo or the client logs
/// that problem separately.
/// </remarks>
/// <param name="application">The application's logger factory.</param>
/// <param name="logsTrustReminder">
/// Whether to log the warning that <c>TrustStorage</c> is enabled. The warning is omitted in development, where
/// <c>TrustStorage</c> is enabled automatically.
/// </param>
internal sealed class QuietLoggers(ILoggerFactory application, bool logsTrustReminder) : ILoggerFactory
{
    private const int StorageTrusted = 3046;

    /// <summary>
    /// The event ids of log messages that are repeated on every retry during a database outage. They are lowered to
    /// debug level, because the instance logs each outage once.
    /// </summary>
    private static readonly FrozenSet<int> OutageEventIds = FrozenSet.Create(2005, 2008, 2009, 2011, 3003, 3118, 3126);

    public ILogger CreateLogger(string categoryName) => new Quiet(
        application.CreateLogger(categoryName), logsTrustReminder,
        // Treat Polly's messages as Orleans messages, because only Orleans uses Polly within the silo.
        isOfOrleans: categoryName == "Polly" || categoryName.StartsWith("Orleans.", StringComparison.Ordinal));

    public void AddProvider(ILoggerProvider provider) => application.AddProvider(provider);

    /// <summary>Does nothing, because the application owns the wrapped factory.</summary>
    public void Dispose()
    {
    }

    private sealed class Quiet(ILogger log, bool logsTrustReminder, bool isOfOrleans) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => log.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logLevel > LogLevel.Information && log.IsEnabled(LevelOf(logLevel));

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            LogLevel level = OutageEventIds.Contains(eventId.Id) ? LogLevel.Debug : LevelOf(logLevel);
            if (IsEnabled(logLevel) && (logsTrustReminder || eventId.Id != StorageTrusted))
                log.Log(level, eventId, state, exception, formatter);
        }

        private LogLevel LevelOf(LogLevel logLevel) => isOfOrleans ? LogLevel.Debug : logLevel;
    }
}
