using System.Collections.Concurrent;

namespace Coordinator.Client;

/// <summary>The types of an application's database contexts that depend on the tenant of its background work.</summary>
/// <remarks>
/// The fence packages record their startup check in this singleton, because each reload replaces the work's options.
/// </remarks>
internal sealed class TenantDbContextRegistry
{
    private readonly ConcurrentDictionary<Type, bool> _types = [];

    public void Add(Type context) => _types[context] = true;

    public bool Contains(Type context) => _types.ContainsKey(context);
}
