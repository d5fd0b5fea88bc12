using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>Keeps the first log events after its start, so that a benchmark can explain lost work.</summary>
internal sealed class EventRecorder : ILoggerProvider, ILogger
{
    /// <summary>Separates the events in a response, which must be one line.</summary>
    public const char Separator = '\t';

    private const int MaxEvents = 50;

    private readonly ConcurrentQueue<string> _events = new();

    public bool IsStarted { get; set; }

    public override string ToString() => string.Join(Separator, _events);

    public ILogger CreateLogger(string categoryName) => this;

    public bool IsEnabled(LogLevel logLevel) => IsStarted && logLevel >= LogLevel.Information && _events.Count < MaxEvents;

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (!IsEnabled(logLevel))
            return;

        string message = formatter(state, exception).ReplaceLineEndings(" ").Replace(Separator, ' ');
        _events.Enqueue(FormattableString.Invariant(
            $"{TimeProvider.System.GetUtcNow():HH:mm:ss.f} [{eventId.Id}] {message} (GC pauses so far: {GC.GetTotalPauseDuration().TotalSeconds:F1} s)"));
    }

    public void Dispose()
    {
    }
}
