using System.Diagnostics;
using System.Globalization;

namespace Coordinator.Benchmarks.Partitions;

/// <summary>
/// A child process that runs partitions, and whose reports go to a <see cref="PartitionOwnershipRecorder"/>.
/// </summary>
/// <remarks>
/// The process receives a connection string and the number of partitions as arguments. It writes <c>ready</c> after its
/// host has started, and <c>start PARTITION TIMESTAMP</c> and <c>stop PARTITION TIMESTAMP</c> around the work of each
/// partition. On Linux, all processes share the clock of these <see cref="Stopwatch"/> timestamps.
/// </remarks>
internal sealed class PartitionsAppProcess : IAsyncDisposable
{
    private readonly Process _process;
    private readonly PartitionOwnershipRecorder _log;
    private readonly TaskCompletionSource<long> _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _reading;

    public PartitionsAppProcess(string[] command, string temporaryFolder, PartitionOwnershipRecorder log)
    {
        _log = log;
        ProcessUsageReader.KeepTieredCompilerThreads();
        _process = Process.Start(new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            Environment = { ["TMPDIR"] = temporaryFolder },
        })!;
        Pid = _process.Id;
        _reading = Task.Factory.StartNew(Read, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public int Pid { get; }

    /// <summary>Completes with the timestamp at which the host had started.</summary>
    public Task<long> ReadyAt => _ready.Task;

    /// <summary>Sends a signal that ends the process, and waits until all of its reports have been recorded.</summary>
    public async Task EndAsync(string signal)
    {
        await ServerProcess.SignalAsync(Pid, signal);
        await _reading;
    }

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _reading;
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private void Read()
    {
        while (_process.StandardOutput.ReadLine() is { } line)
        {
            if (line == "ready")
                _ready.SetResult(Stopwatch.GetTimestamp());
            else if (line.Split(' ') is [("start" or "stop") and var word, var partition, var at])
                _log.Record(Pid, int.Parse(partition, CultureInfo.InvariantCulture), word == "start", long.Parse(at, CultureInfo.InvariantCulture));
        }
        _log.Exited(Pid, Stopwatch.GetTimestamp());
        _ready.TrySetException(new InvalidOperationException($"Process {Pid} exited before its host had started."));
    }
}
