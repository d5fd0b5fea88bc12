namespace Coordinator.Control;

/// <summary>
/// The exit codes of coordctl. "lock" and "elect" pass on their child's exit code, so their own codes are in a separate
/// range.
/// </summary>
internal static class ExitCode
{
    public const int Done = 0;

    /// <summary>
    /// A negative result: the key does not exist, the name is not held, or the service rejected the request.
    /// </summary>
    public const int No = 1;

    public const int Usage = 2;

    /// <summary>No server responded in time, and nothing was changed.</summary>
    public const int Unreachable = 3;

    /// <summary>The operation may or may not have been applied.</summary>
    public const int Unknown = 4;

    /// <summary>The output lacks something that was requested.</summary>
    public const int Incomplete = 5;

    // These codes match timeout(1) and env(1).
    public const int NotAcquired = 124;
    public const int NotRun = 125;
    public const int NotFound = 127;
    public const int Killed = 128 + 9;

    /// <summary>
    /// The output's reader has closed the pipe. This matches the exit code of a process killed by SIGPIPE.
    /// </summary>
    public const int BrokenPipe = 128 + 13;
}
