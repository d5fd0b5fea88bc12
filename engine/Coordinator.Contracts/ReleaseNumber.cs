using System.Reflection;

namespace Coordinator.Contracts;

/// <summary>
/// The release number that a client and a server exchange in their handshake. Invariant: the number is only logged, and
/// no decision depends on it.
/// </summary>
internal static class ReleaseNumber
{
    /// <summary>The release of this build without its commit, such as 0.6.0.</summary>
    public static string Current { get; } =
        typeof(ReleaseNumber).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "";

    /// <summary>Returns a received release number for a log message, or "unknown" if it is absent or invalid.</summary>
    public static string Describe(string received) => received.Length > 0 && ResourceName.LabelProblem(received) is null ? received : "unknown";
}
