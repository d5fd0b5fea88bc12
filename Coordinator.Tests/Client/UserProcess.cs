using System.Diagnostics;

namespace Coordinator.Tests.Client;

/// <summary>A running <see cref="UserProgram"/>. Disposing it kills the process.</summary>
internal sealed class UserProcess : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private readonly Process _process;

    private UserProcess(Process process) => _process = process;

    public int Pid => _process.Id;

    /// <summary>Starts a test program in its own process.</summary>
    /// <param name="address">The server address, followed by any other arguments on separate lines.</param>
    /// <param name="assembly">The assembly that contains the program, or null for the test assembly.</param>
    public static UserProcess Start(string program, string address, string? assembly = null)
    {
        assembly ??= typeof(UserProcess).Assembly.Location;
        return new UserProcess(Process.Start(new ProcessStartInfo("dotnet", [assembly, program, address])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!);
    }

    /// <summary>Reads the next line of the process's output.</summary>
    public async Task<string> ReadAsync()
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        return await _process.StandardOutput.ReadLineAsync(timeout.Token)
            ?? throw new InvalidOperationException("The test program exited before it wrote the expected line.");
    }

    /// <summary>Reads output until a line starts with the given prefix, and returns that line.</summary>
    public async Task<string> ReadAsync(string beginning)
    {
        while (true)
        {
            if (await ReadAsync() is var line && line.StartsWith(beginning, StringComparison.Ordinal))
                return line;
        }
    }

    /// <summary>Passes each further output line to the callback, in order, until the process exits.</summary>
    public async Task FollowAsync(Action<string> report)
    {
        while (await _process.StandardOutput.ReadLineAsync() is { } line)
            report(line);
    }

    public void Write(string line) => _process.StandardInput.WriteLine(line);

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }
}
