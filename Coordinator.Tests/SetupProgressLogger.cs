using Microsoft.Extensions.Logging;
using Xunit.Abstractions;
using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>Shows the progress of the work before the first test in the output of <c>dotnet test</c>.</summary>
/// <param name="diagnostics">The test runner's sink for diagnostic messages.</param>
internal sealed class SetupProgressLogger(IMessageSink diagnostics) : ILogger
{
    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (!IsEnabled(logLevel))
            return;
        // MSBuild's terminal logger shows console output immediately, and diagnostic messages only at the end. Without
        // that logger, for example when the output is redirected, only diagnostic messages are shown.
        if (Environment.GetEnvironmentVariable("_MSBUILDTLENABLED") == "1")
            Console.WriteLine(formatter(state, exception));
        else
            diagnostics.OnMessage(new DiagnosticMessage(formatter(state, exception)));
    }
}
