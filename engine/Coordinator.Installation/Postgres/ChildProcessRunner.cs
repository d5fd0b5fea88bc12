using System.Diagnostics;
using System.Text;
using Coordinator.Peers;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Runs a child process to completion and captures its output. This class waits for the process to exit, not for the
/// output pipes to close, because a grandchild process can keep the pipes open. For example, on Windows, a PostgreSQL
/// server started by <c>pg_ctl</c> keeps the pipes open.
/// </summary>
internal static class ChildProcessRunner
{
    /// <summary>
    /// How long to wait for the remaining output after the process exits. On a busy machine, reading can lag behind.
    /// </summary>
    private static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Returns the path of a program on <c>PATH</c>, or <see langword="null"/> if there is none.</summary>
    public static string? FindOnPath(string program) => (Environment.GetEnvironmentVariable("PATH") ?? "")
        .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
        .Select(folder => PostgresBinaries.PathOf(folder, program))
        .FirstOrDefault(File.Exists);

    /// <summary>Runs a process that must succeed, and returns its output.</summary>
    /// <exception cref="IOException">The process failed.</exception>
    public static async Task<string> ReadOutputAsync(ProcessStartInfo start, CancellationToken cancellationToken)
    {
        ChildProcessResult result = await RunAsync(start, cancellationToken);
        return result.ExitCode == 0 ? result.Output : throw new IOException($"{start.FileName} exited with code {result.ExitCode}: {result.Output}");
    }

    /// <summary>Runs the process.</summary>
    /// <param name="leavesServer">
    /// Whether a successful run leaves another process running. If so, this method does not wait for the output to end.
    /// </param>
    public static async Task<ChildProcessResult> RunAsync(
        ProcessStartInfo start, CancellationToken cancellationToken, bool leavesServer = false)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using Process process = Process.Start(start)!;
        process.StandardInput.Close();
        Output output = new(process.StandardOutput), errors = new(process.StandardError);
        try
        {
            await process.WaitForExitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            process.KillTree();
            await process.WaitForExitAsync(CancellationToken.None);
            throw;
        }

        if (!leavesServer || process.ExitCode != 0)
        {
            await Task.WhenAny(Task.WhenAll(output.Ended, errors.Ended), Task.Delay(OutputTimeout, CancellationToken.None));
        }

        return new ChildProcessResult(process.ExitCode, (output.Text + errors.Text).Trim());
    }

    /// <summary>
    /// Collects the text from a child process's output pipe. This class reads on a dedicated thread, because a read can
    /// block for as long as PostgreSQL runs.
    /// </summary>
    private sealed class Output
    {
        private readonly StringBuilder _text = new();

        public Output(StreamReader pipe) => Ended = Task.Factory.StartNew(
            () => Read(pipe), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        public Task Ended { get; }

        public string Text
        {
            get
            {
                lock (_text)
                {
                    return _text.ToString();
                }
            }
        }

        private void Read(StreamReader pipe)
        {
            using (pipe)
            {
                char[] piece = new char[1024];
                while (pipe.Read(piece) is > 0 and var length)
                {
                    lock (_text)
                    {
                        _text.Append(piece, 0, length);
                    }
                }
            }
        }
    }
}

internal sealed record ChildProcessResult(int ExitCode, string Output);
