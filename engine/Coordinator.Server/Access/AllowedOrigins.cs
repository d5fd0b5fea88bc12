using Coordinator.Silo.Http;

namespace Coordinator.Silo.Access;

/// <summary>The origins whose pages may call the silo and read its answers, besides its own.</summary>
internal sealed class AllowedOrigins(HttpInterfaceOptions options)
{
    private readonly HashSet<string> _origins =
        new(options.AllowedOrigins.Select(origin => AllowedCallers.ParseOrigin(origin) ?? origin), StringComparer.OrdinalIgnoreCase);

    /// <param name="origin">As the header has it.</param>
    public bool Contains(string origin) => _origins.Contains(origin) || _origins.Contains(AllowedCallers.Any);
}
