using System.Diagnostics;

namespace Coordinator.Benchmarks.Matrix.Machines;

/// <summary>Runs the commands that build and break the test network.</summary>
internal static class ShellCommandRunner
{
    public static Process Start(string[] command) => Process.Start(new ProcessStartInfo(command[0], command[1..])
    {
        RedirectStandardInput = true,
        RedirectStandardOutput = true,
        RedirectStandardError = true,
    })!;

    public static Task<string> RunAsync(string script) => RunAsync(["sh", "-ec", script]);

    /// <summary>Runs a command that must succeed, and returns its output.</summary>
    public static async Task<string> RunAsync(string[] command)
    {
        using Process process = Start(command);
        string[] output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return process.ExitCode == 0
            ? output[0].Trim()
            : throw new InvalidOperationException($"'{string.Join(' ', command)}' exited with code {process.ExitCode}: {output[1].Trim()}");
    }
}
