using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Peers;

/// <summary>A logger that counts logged events by their stable event IDs.</summary>
/// <param name="events">The dictionary that receives the counts.</param>
internal sealed class EventLog(ConcurrentDictionary<int, int> events) : ILoggerFactory, ILogger
{
    /// <summary>Gets the formatted messages that were logged at the critical level.</summary>
    public ConcurrentQueue<string> Alarms { get; } = [];

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        events.AddOrUpdate(eventId.Id, 1, (_, count) => count + 1);
        if (logLevel == LogLevel.Critical)
            Alarms.Enqueue(formatter(state, exception));
    }

    public void Dispose()
    {
        // There are no resources to release.
    }
}
