using Coordinator.Contracts;

namespace Coordinator.Silo.Hosting;

/// <summary>For the status page: what the last check has found that will stop this silo, or mislead its operator, if nobody does anything. Thread-safe.</summary>
internal sealed class SiloWarnings
{
    private volatile IReadOnlyList<SiloWarning> _all = [];

    public IReadOnlyList<SiloWarning> All
    {
        get => _all;
        set => _all = value;
    }

    /// <summary>This silo's. Null where an application of its own hosts the silo: it watches its machine itself.</summary>
    public static IReadOnlyList<SiloWarning>? Of(HttpContext context) => context.RequestServices?.GetService<SiloWarnings>()?.All;
}
