using Coordinator.Contracts;

namespace Coordinator.Server.Hosts;

/// <summary>
/// The problems found by the last check, for the status page. Left unattended, they would stop the silo or mislead its
/// operator. This type is thread-safe.
/// </summary>
internal sealed class SiloWarnings
{
    private volatile IReadOnlyList<SiloWarning> _all = [];

    public IReadOnlyList<SiloWarning> All
    {
        get => _all;
        set => _all = value;
    }

    /// <summary>
    /// Returns this silo's warnings, or null if the silo is hosted in an application, which does its own machine
    /// monitoring.
    /// </summary>
    public static IReadOnlyList<SiloWarning>? Of(HttpContext context) => context.RequestServices?.GetService<SiloWarnings>()?.All;
}
