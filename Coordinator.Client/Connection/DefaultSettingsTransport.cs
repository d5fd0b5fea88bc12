using System.Runtime.CompilerServices;

namespace Coordinator.Client.Connection;

/// <summary>Lets an Orleans client carry the connections of the configuration sources that name no server.</summary>
internal static class DefaultSettingsTransport
{
    private static readonly ConditionalWeakTable<object, Func<CoordinatorClientOptions, IDisposable>> OfConfigurations = [];

    /// <param name="connect">Modifies the options of a source's client, and returns the transport.</param>
    public static void Set(object configuration, Func<CoordinatorClientOptions, IDisposable> connect) => OfConfigurations.AddOrUpdate(configuration, connect);

    /// <returns>The transport, which the source must dispose, or null if the client connects to a server.</returns>
    public static IDisposable? TryConnect(object configuration, CoordinatorClientOptions client) =>
        client is { Endpoints.Count: 0, Token: null, TokenProvider: null }
            && OfConfigurations.TryGetValue(configuration, out Func<CoordinatorClientOptions, IDisposable>? connect) ? connect(client) : null;
}
