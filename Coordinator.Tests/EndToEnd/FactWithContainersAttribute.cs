using System.ComponentModel;
using System.Diagnostics;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// An xUnit fact for a test that isolates processes in Linux namespaces, as a container or another machine would. The
/// test is skipped if namespaces cannot be created.
/// </summary>
public sealed class FactWithContainersAttribute : FactAttribute
{
    private static readonly Lazy<string?> Problem = new(Try);

    public FactWithContainersAttribute() => Skip = Problem.Value;

    private static string? Try()
    {
        try
        {
            using Process tried = Process.Start(new ProcessStartInfo("unshare")
            {
                ArgumentList = { "--net", "--mount", "--pid", "--ipc", "--fork", "--mount-proc", "true" },
                RedirectStandardError = true,
            })!;
            string said = tried.StandardError.ReadToEnd();
            tried.WaitForExit();
            return tried.ExitCode == 0 ? null : $"Containers cannot be created on this machine: {said.Trim()}";
        }
        catch (Win32Exception e)
        {
            return $"Containers cannot be created on this machine: {e.Message}";
        }
    }
}
