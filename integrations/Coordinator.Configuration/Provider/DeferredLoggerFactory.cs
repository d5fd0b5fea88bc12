using Microsoft.Extensions.Logging;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// A logger factory that forwards to the application's logging once that exists. The application's logging is created
/// only after its configuration is loaded. Until then, warnings are written to standard error, so that the cause of a
/// slow start is visible. This type is thread-safe.
/// </summary>
internal sealed class DeferredLoggerFactory(ILoggerFactory? loggers) : ILoggerFactory
{
    private volatile ILoggerFactory? _loggers = loggers;

    public void Use(ILoggerFactory loggers) => _loggers = loggers;

    public ILogger CreateLogger(string categoryName) => new Relay(this, categoryName);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    /// <summary>Does nothing, because the application owns the factory.</summary>
    public void Dispose()
    {
    }

    private sealed class Relay(DeferredLoggerFactory log, string category) : ILogger
    {
        private volatile CachedLogger? _made;

        public bool IsEnabled(LogLevel logLevel)
        {
            try
            {
                return Find()?.IsEnabled(logLevel) ?? logLevel >= LogLevel.Warning;
            }
            catch (Exception)
            {
                return logLevel >= LogLevel.Warning;
            }
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull
        {
            try
            {
                return Find()?.BeginScope(state);
            }
            catch (Exception)
            {
                return null;
            }
        }

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            try
            {
                if (Find() is { } logger)
                {
                    logger.Log(logLevel, eventId, state, exception, formatter);
                    return;
                }
            }
            // Ignore the failure. The application's host may be disposed or its logging may have failed, and that must
            // not stop settings from being updated.
            catch (Exception)
            {
            }
            if (logLevel >= LogLevel.Warning)
                Console.Error.WriteLine($"{logLevel}: {category}[{eventId.Id}] {formatter(state, exception)} {exception}".TrimEnd());
        }

        private ILogger? Find()
        {
            if (log._loggers is not { } loggers)
                return null;
            if (_made?.By != loggers)
                _made = new CachedLogger(loggers, loggers.CreateLogger(category));
            return _made.Logger;
        }
    }

    private sealed record CachedLogger(ILoggerFactory By, ILogger Logger);
}
