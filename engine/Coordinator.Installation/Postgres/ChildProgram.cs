using System.Diagnostics;
using System.Text;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Runs a program to its end and keeps what it wrote. It has ended when its process has, not when its output has: what it leaves
/// running may hold that open, as on Windows the server does that pg_ctl starts.
/// </summary>
internal static class ChildProgram
{
    /// <summary>All that a program wrote is there when it ends; on a busy machine it may be read later.</summary>
    private static readonly TimeSpan OutputPatience = TimeSpan.FromSeconds(3);

    /// <param name="leavesServer">If it succeeds, something goes on that it has started: its output is not waited for then.</param>
    public static async Task<ProgramResult> RunAsync(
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
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
            throw;
        }

        if (!leavesServer || process.ExitCode != 0)
        {
            await Task.WhenAny(Task.WhenAll(output.Ended, errors.Ended), Task.Delay(OutputPatience, CancellationToken.None));
        }

        return new ProgramResult(process.ExitCode, (output.Text + errors.Text).Trim());
    }

    /// <summary>What has been read of a pipe so far. On a thread of its own, which may be held up for as long as a server runs.</summary>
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

internal sealed record ProgramResult(int ExitCode, string Output);
