using System.Diagnostics;
using System.Text.RegularExpressions;
using Coordinator.Benchmarks.Matrix.Zones;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// Starts <see cref="FailureMatrixRunner"/> in new network, mount and pid namespaces. Concurrent runs therefore cannot
/// affect each other or the host's network, and the kernel removes a run's processes, links and data when the run ends.
/// </summary>
internal static partial class FailureMatrixCommand
{
    public static async Task<int> RunAsync(string[] args)
    {
        try
        {
            if (args is [ZoneMatrixOptions.Word, .. string[] rest])
                _ = ZoneMatrixOptions.Parse(rest);
            else
                _ = FailureMatrixOptions.Parse(args);
        }
        catch (FormatException e)
        {
            Console.Error.WriteLine($"{e.Message}\n\n{FailureMatrixOptions.Usage}");
            return 2;
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("The failure matrix needs Linux, because its machines are namespaces.");
            return 2;
        }

        string[] arguments =
        [
            .. Environment.IsPrivilegedProcess ? [] : (string[])["--map-root-user"],
            "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
            "dotnet", typeof(FailureMatrixRunner).Assembly.Location, FailureMatrixRunner.Command, .. args,
        ];
        ProcessStartInfo start = new("unshare", arguments) { RedirectStandardInput = true };
        start.Environment["PATH"] += ":/usr/sbin:/sbin";
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        foreach (string name in start.Environment.Keys.Where(name => HostSetting().IsMatch(name)).ToArray())
            start.Environment.Remove(name);
        return await StopSignals.RunAsync(async stopped =>
        {
            using Process run = Process.Start(start)!;
            // The run ends when its input closes, which also happens if this process is killed.
            await using CancellationTokenRegistration stopping = stopped.Register(run.StandardInput.Close);
            await run.WaitForExitAsync(CancellationToken.None);
            return run.ExitCode;
        });
    }

    /// <summary>Matches the variables that refer to the host's own services or folders.</summary>
    [GeneratedRegex("^(Coordinator_|ConnectionStrings_|ETCD_|OTEL_|PG|XDG_)|_proxy$", RegexOptions.IgnoreCase)]
    private static partial Regex HostSetting();
}
