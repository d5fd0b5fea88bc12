using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>Reports warnings and errors in the console's format, so that all processes are checked alike.</summary>
internal sealed class ConsoleFormatLoggerProvider(Action<string> write) : ILoggerProvider
{
    public ILogger CreateLogger(string categoryName) => new Logger(categoryName, write);

    public void Dispose()
    {
    }

    private sealed class Logger(string category, Action<string> write) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning && category.StartsWith("Coordinator", StringComparison.Ordinal);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            string level = logLevel switch
            {
                LogLevel.Warning => "warn",
                LogLevel.Error => "fail",
                _ => "crit",
            };
            if (IsEnabled(logLevel))
                write($"{level}: {category}[{eventId.Id}] {formatter(state, exception)}");
        }
    }
}
