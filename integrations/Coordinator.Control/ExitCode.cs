namespace Coordinator.Control;

/// <summary>
/// The exit codes of coordctl. The "lock" and "elect" commands return the exit code of the process that they run, so
/// they report their own failures with codes from 124 upward.
/// </summary>
internal static class ExitCode
{
    public const int Done = 0;

    /// <summary>
    /// The result was negative. For example, the key does not exist, the lock is not held, or the service rejected the
    /// request.
    /// </summary>
    public const int No = 1;

    public const int Usage = 2;

    /// <summary>No server responded in time, and nothing was changed.</summary>
    public const int Unreachable = 3;

    /// <summary>The operation may or may not have been applied.</summary>
    public const int Unknown = 4;

    /// <summary>The command finished, but its output is missing some of the requested data.</summary>
    public const int Incomplete = 5;

    // The following codes match those of the Unix commands timeout and env.
    public const int NotAcquired = 124;
    public const int TimedOut = NotAcquired;
    public const int NotRun = 125;
    public const int NotFound = 127;
    public const int Killed = 128 + 9;

    /// <summary>
    /// The process that reads the output has closed the pipe. The code matches that of a process that was killed by
    /// SIGPIPE.
    /// </summary>
    public const int BrokenPipe = 128 + 13;

    /// <summary>
    /// A leader stopped its command with SIGTERM on request. The code is never 0, so that a supervisor restarts the
    /// candidate.
    /// </summary>
    public const int Resigned = 128 + 15;
}
