using System.ComponentModel;
using System.Diagnostics;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// An xUnit fact for a test that isolates processes in Linux namespaces, as a container or another machine would. The
/// test is skipped if namespaces cannot be created.
/// </summary>
public sealed class FactWithContainersAttribute : FactAttribute
{
    private static readonly Lazy<string?> Problem = new(() => Try("true"));

    public FactWithContainersAttribute() => Skip = Problem.Value;

    /// <summary>Runs a script in new namespaces, and returns the reason if that fails.</summary>
    internal static string? Try(string script, params string[] options)
    {
        try
        {
            string[] arguments = [.. options, "--net", "--mount", "--pid", "--ipc", "--fork", "--mount-proc", "sh", "-ec", script];
            using Process tried = Process.Start(new ProcessStartInfo("unshare", arguments) { RedirectStandardError = true })!;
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
