using System.Diagnostics;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Runs operator commands with the built server executable.</summary>
internal static class OperatorProgram
{
    /// <summary>Runs a command and asserts its exit code.</summary>
    /// <returns>The standard output followed by the standard error.</returns>
    public static async Task<string> RunAsync(ExitCode expected, params string[] words)
    {
        using Process program = Process.Start(new ProcessStartInfo(
            "dotnet", [Path.Combine(SiloProcess.ProgramFolder, "Coordinator.Silo.dll"), .. words])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        })!;
        program.StandardInput.Close();
        Task<string> errors = program.StandardError.ReadToEndAsync();
        string output = await program.StandardOutput.ReadToEndAsync() + await errors;
        await program.WaitForExitAsync();
        Assert.True((int)expected == program.ExitCode, $"{program.ExitCode}: {output}");
        return output;
    }
}
