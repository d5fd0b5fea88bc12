using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.TypeSystem;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Resolves the old type name in grain state that was stored while <see cref="FencedState{T}"/> was in the
/// Coordinator.Client assembly. This class is needed because Orleans storage providers store type and assembly names
/// with the values. The resolved type is subject to the normal type filters.
/// </summary>
internal sealed partial class LegacyTypeNameResolver(IServiceProvider services) : ITypeConverter
{
    public bool TryFormat(Type type, out string formatted)
    {
        formatted = null!;
        return false;
    }

    public bool TryParse(string formatted, out Type type)
    {
        type = null!;
        // Every silo parses type names at startup, and they need no regular expression.
        if (!formatted.Contains("FencedState`1", StringComparison.Ordinal))
            return false;
        string moved = StoredState().Replace(formatted, "$1,Coordinator.Client.Orleans");
        // Resolve the TypeConverter lazily, because it depends on all converters, including this one.
        return moved != formatted && services.GetRequiredService<TypeConverter>().TryParse(moved, out type);
    }

    /// <summary>Matches the type name, its type argument in balanced brackets, and the old assembly name.</summary>
    [GeneratedRegex(
        """(Coordinator\.Client\.Orleans\.FencedState`1\[(?:[^\[\]]|(?<open>\[)|(?<-open>\]))*(?(open)(?!))\]),\s*Coordinator\.Client(?=\s*(?:\]|,|$))""")]
    private static partial Regex StoredState();
}
