using System.Collections.Frozen;

namespace Coordinator.InApplication;

/// <summary>
/// The application's log, without what the silo tells of itself while all is well: hundreds of lines at each start. What Orleans warns of is for
/// debugging: calls to an instance that has just ended, and settings that are the application's. Whatever comes of it for locks and
/// settings, the silo and the client say themselves.
/// </summary>
/// <param name="application">Its log.</param>
/// <param name="tellsOfTrust">Whether somebody has asked to trust the database as it is, and is to be reminded of it.</param>
internal sealed class QuietLoggers(ILoggerFactory application, bool tellsOfTrust) : ILoggerFactory
{
    private const int StorageTrusted = 3046;

    /// <summary>That the database doesn't answer, with each try of each part. The instance says it once.</summary>
    private static readonly FrozenSet<int> OfOutages = FrozenSet.Create(2005, 2008, 2009, 2011, 3003, 3118, 3126);

    public ILogger CreateLogger(string categoryName) => new Quiet(
        application.CreateLogger(categoryName), tellsOfTrust,
        // In the silo nobody else repeats calls by Polly.
        isOfOrleans: categoryName == "Polly" || categoryName.StartsWith("Orleans.", StringComparison.Ordinal));

    public void AddProvider(ILoggerProvider provider) => application.AddProvider(provider);

    /// <summary>The application disposes of its own.</summary>
    public void Dispose()
    {
    }

    private sealed class Quiet(ILogger log, bool tellsOfTrust, bool isOfOrleans) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => log.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logLevel > LogLevel.Information && log.IsEnabled(LevelOf(logLevel));

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            LogLevel level = OfOutages.Contains(eventId.Id) ? LogLevel.Debug : LevelOf(logLevel);
            if (IsEnabled(logLevel) && (tellsOfTrust || eventId.Id != StorageTrusted))
                log.Log(level, eventId, state, exception, formatter);
        }

        private LogLevel LevelOf(LogLevel logLevel) => isOfOrleans ? LogLevel.Debug : logLevel;
    }
}
