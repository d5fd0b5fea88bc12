using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.NetworkDelay;

/// <summary>
/// Runs another benchmark in a private network namespace in which every TCP round trip takes 1 ms longer. Unix domain
/// sockets are not delayed, so a server reaches its private PostgreSQL as on its own machine.
/// </summary>
internal static class NetworkDelayCommand
{
    private const int RoundTripSamples = 201;

    private static readonly TimeSpan OneWayDelay = TimeSpan.FromMilliseconds(0.5);

    public static async Task<int> RunAsync(string[] benchmark)
    {
        if (benchmark is not ["compare" or "locks", ..] || !OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
        {
            Console.Error.WriteLine("delayed requires Linux, iproute2, root and a benchmark, which is compare or locks.");
            return 2;
        }
        // The benchmark receives Ctrl-C too, and needs the network until its servers have stopped.
        return await StopSignals.RunAsync(
            stopped => Task.Factory.StartNew(() => Run(benchmark, stopped), stopped, TaskCreationOptions.LongRunning, TaskScheduler.Default));
    }

    // Only this thread and its children enter the namespace, so this method must not await.
    private static int Run(string[] benchmark, CancellationToken stopped)
    {
        DelayedLoopback.Enter(OneWayDelay);
        Console.WriteLine($"The median TCP round trip takes {MeasureRoundTripMs():F2} ms.");
        using Process run = Process.Start("dotnet", [typeof(NetworkDelayCommand).Assembly.Location, .. benchmark]);
        using CancellationTokenRegistration stopping = stopped.Register(() => ServerProcess.SignalAsync(run.Id, "TERM").GetAwaiter().GetResult());
        run.WaitForExit();
        return run.ExitCode;
    }

    private static double MeasureRoundTripMs()
    {
        using TcpListener listener = new(IPAddress.Loopback, 0);
        listener.Start();
        using Socket client = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        client.Connect(listener.LocalEndpoint);
        using Socket server = listener.AcceptSocket();
        byte[] message = new byte[1];
        double[] samples = new double[RoundTripSamples];
        for (int i = 0; i < samples.Length; i++)
        {
            long startedAt = Stopwatch.GetTimestamp();
            client.Send(message);
            server.Receive(message);
            server.Send(message);
            client.Receive(message);
            samples[i] = Stopwatch.GetElapsedTime(startedAt).TotalMilliseconds;
        }
        return BenchmarkTargetResult.Median(samples);
    }
}
