namespace Coordinator.Peers.Startup;

/// <summary>
/// The exception that is thrown when the silo cannot start or continue. The message is printed to the operator without
/// a stack trace, so it must say what is wrong, with which value, and what to do.
/// </summary>
internal sealed class StartupException : Exception
{
    public StartupException(ExitCode exitCode, string message, Exception? inner = null)
        : base(message, inner) => ExitCode = exitCode;

    public ExitCode ExitCode { get; }
}
