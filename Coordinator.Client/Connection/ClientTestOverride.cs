using System.Collections.Concurrent;

namespace Coordinator.Client.Connection;

/// <summary>
/// Lets a test configure a client that the application creates before options can be injected. An example is the client
/// of a configuration source at the start of Program.cs. An override applies to the test's own async flow, or to the
/// application whose configuration names it. It does not affect concurrent tests.
/// </summary>
internal static class ClientTestOverride
{
    /// <summary>The configuration key whose value selects an override from <see cref="Named"/>.</summary>
    public const string Setting = "CoordinatorTestCluster";

    private static readonly AsyncLocal<Action<CoordinatorClientOptions>?> Current = new();

    public static ConcurrentDictionary<string, Action<CoordinatorClientOptions>> Named { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Applies <paramref name="connect"/> to clients created in the caller's async flow until the result is disposed.
    /// </summary>
    public static IDisposable Use(Action<CoordinatorClientOptions> connect)
    {
        Scope scope = new(Current.Value);
        Current.Value = connect;
        return scope;
    }

    /// <summary>
    /// Returns the override with the given name, or that of the caller's async flow. Apply it last, so that the test's
    /// options replace the application's.
    /// </summary>
    public static Action<CoordinatorClientOptions>? Find(string? name) => Named.GetValueOrDefault(name ?? "") ?? Current.Value;

    private sealed class Scope(Action<CoordinatorClientOptions>? former) : IDisposable
    {
        public void Dispose() => Current.Value = former;
    }
}
