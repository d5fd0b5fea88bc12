using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Transport.Channels;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// A Coordinator cluster that is hosted inside the application. The application needs its settings before its host is
/// built, but the cluster starts only with the host. Until then, the settings are read directly from the cluster's
/// database.
/// </summary>
/// <param name="Name">A human-readable description of where the settings are stored.</param>
/// <param name="Check">Throws if the settings cannot be read before the host is built.</param>
/// <param name="ReadStored">
/// Reads the state from the database, and returns a function that opens read-only connections to that copy. It throws a
/// <see cref="TimeoutException"/> if the database is unavailable for the given time, but not while data keeps arriving.
/// </param>
/// <param name="Open">Opens a connection to the running cluster.</param>
/// <param name="Running">Completes when this instance can use the cluster.</param>
/// <param name="JoinBriefly">
/// Joins the cluster without the application's host, runs a callback with a client, and leaves the cluster again. A
/// process that fails before or after its host runs has no other way to reach the cluster.
/// </param>
internal sealed record InApplicationClusterAccessor(
    string Name, Action Check, Func<TimeSpan, Task<Func<IMessageChannel>>> ReadStored, Func<CancellationToken, Task<IMessageChannel>> Open, Task Running,
    Func<Func<CoordinatorClient, Task>, CancellationToken, Task> JoinBriefly)
{
    /// <summary>A placeholder address. No connection is ever made to it, and no message names it.</summary>
    public const string Endpoint = "http://this-instance";

    private static readonly ConditionalWeakTable<IConfigurationBuilder, InApplicationClusterAccessor> OfBuilders = [];

    /// <summary>
    /// Whether a developer or a test can reset the database, in which case the settings follow the new cluster.
    /// </summary>
    public bool IsResettable { get; init; }

    /// <summary>Returns the configured encryption keys, which are known after <see cref="Check"/>.</summary>
    public Func<IReadOnlyList<ReadOnlyMemory<byte>>> SecretKeys { get; init; } = () => [];

    /// <summary>Whether the stored state can include an uncommitted change, and must therefore be read again.</summary>
    public bool HasSeveralPeers { get; init; }

    /// <summary>Whether the cluster becomes unusable as soon as the host begins to dispose its services.</summary>
    public bool NeedsHostServices { get; init; }

    /// <summary>Opens a connection to another instance while this one joins, and otherwise returns null.</summary>
    public Func<Uri, TimeSpan, Action, CancellationToken, IMessageSocket?>? OpenWhileJoining { get; init; }

    /// <summary>
    /// Returns the cluster that is hosted inside the application and registered with this configuration builder, or
    /// null if there is none.
    /// </summary>
    public static InApplicationClusterAccessor? Of(IConfigurationBuilder builder) =>
        OfBuilders.TryGetValue(builder, out InApplicationClusterAccessor? own) ? own : null;

    /// <summary>
    /// Makes this cluster the default for all Coordinator sources that are added to the builder later.
    /// </summary>
    public void AddTo(IConfigurationBuilder builder) => OfBuilders.Add(builder, this);

    /// <summary>Returns whether a test has connected the client to an in-memory cluster instead.</summary>
    public static bool IsReplaced(CoordinatorClientOptions client) => client.Platform is not null;

    /// <summary>Connects a configuration provider's client to the running cluster.</summary>
    public void Connect(CoordinatorClientOptions client) => Connect(client, Open, OpenWhileJoining);

    /// <param name="openRoute">The value of <see cref="CoordinatorClientOptions.OpenRoute"/>.</param>
    public static void Connect(
        CoordinatorClientOptions client, Func<CancellationToken, Task<IMessageChannel>> open,
        Func<Uri, TimeSpan, Action, CancellationToken, IMessageSocket?>? openRoute = null)
    {
        if (IsReplaced(client))
            return;
        client.IsWithinProcess = true;
        client.OpenSocket = (_, _, cancellationToken) => open(cancellationToken);
        client.OpenRoute = openRoute;
        client.Endpoints.Clear();
        client.Endpoints.Add(Endpoint);
    }
}
