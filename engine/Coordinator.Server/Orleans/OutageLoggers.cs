using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Npgsql;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Replaces the warnings that Orleans repeats while its database is unavailable with one message that names the
/// database. The original messages remain available at debug level.
/// </summary>
internal sealed class OutageLoggers(ILoggerFactory inner, string connectionString) : ILoggerFactory
{
    /// <summary>Orleans reports no recovery, so an outage ends after this time without a failure.</summary>
    private const long QuietMs = 120_000;

    private readonly Lock _gate = new();
    private DatabaseOutage? _outage;
    private long _failedAt;

    public ILogger CreateLogger(string categoryName) => categoryName.StartsWith("Orleans.", StringComparison.Ordinal)
        ? new Logger(inner.CreateLogger(categoryName), this)
        : inner.CreateLogger(categoryName);

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    /// <summary>Does nothing, because the caller owns the wrapped factory.</summary>
    public void Dispose()
    {
    }

    private static NpgsqlException? FindOutage(Exception? exception) => exception switch
    {
        null => null,
        NpgsqlException failure => DatabaseOutage.IsOutage(failure) ? failure : null,
        _ => FindOutage(exception.InnerException),
    };

    private void Report(ILogger log, Exception failure)
    {
        lock (_gate)
        {
            if (_outage is null || Environment.TickCount64 - _failedAt > QuietMs)
                _outage = new DatabaseOutage(ConnectionStringReader.Read(connectionString).ConnectionString, TimeProvider.System);
            _failedAt = Environment.TickCount64;
            _outage.Begin(log, failure);
        }
    }

    private sealed class Logger(ILogger log, OutageLoggers owner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => log.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => log.IsEnabled(logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (logLevel is LogLevel.Warning or LogLevel.Error && FindOutage(exception) is { } failure)
            {
                owner.Report(log, failure);
                logLevel = LogLevel.Debug;
            }
            if (log.IsEnabled(logLevel))
                log.Log(logLevel, eventId, state, exception, formatter);
        }
    }
}
