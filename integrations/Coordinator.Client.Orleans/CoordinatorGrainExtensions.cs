using System.Net.WebSockets;
using System.Runtime.CompilerServices;
using Coordinator.Grains.Orleans;
using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>The client of a Coordinator that runs in the same Orleans cluster: for grains, and for Orleans clients.</summary>
public static class CoordinatorGrainExtensions
{
    private static readonly ConditionalWeakTable<IGrainFactory, CoordinatorClient> Clients = [];
    private static readonly ConditionalWeakTable<IGrainFactory, Func<bool>> Reaches = [];
    private static readonly ConditionalWeakTable<IGrainFactory, OpenCalls> Calls = [];

    /// <summary>
    /// Locks, leases, elections and configuration over grain calls. One client, with one session, for each grain factory,
    /// and so for each process: made at the first call, shared by all, and not to be disposed of by those who use it. Its
    /// session ends with the silo, or with the Orleans client, that has <c>UseCoordinator</c>.
    /// </summary>
    public static CoordinatorClient GetCoordinator(this IGrainFactory grains)
    {
        ArgumentNullException.ThrowIfNull(grains);
        return Clients.GetValue(grains, made => made.CreateCoordinator(new CoordinatorClientOptions()));
    }

    /// <summary>A client of its own, with options of its own; endpoints and WebSocket don't count.</summary>
    public static CoordinatorClient CreateCoordinator(this IGrainFactory grains, CoordinatorClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(grains);
        ArgumentNullException.ThrowIfNull(options);
        CoordinatorClientOptions own = options.Validated();
        own.IsOverGrains = true;
        own.OpenSocket = (_, _, _) => OpenSocketAsync(grains);
        return new CoordinatorClient(own);
    }

    /// <summary>Until the connections of its clients have ended, and their last calls are answered; for a few seconds at most.</summary>
    /// <param name="isAlone">False: a connection may be another silo's, and not end. So the wait is short.</param>
    internal static Task DrainAsync(this IGrainFactory grains, bool isAlone) =>
        Calls.GetOrCreateValue(grains).DrainAsync(isAlone ? OpenCalls.Patience : OpenCalls.Patience / 10);

    /// <param name="reaches">Whether grains can still be called: not from the last silo when it stops.</param>
    internal static void SetReach(this IGrainFactory grains, Func<bool> reaches) => Reaches.AddOrUpdate(grains, reaches);

    internal static bool ReachesOthers(this IGrainFactory grains) =>
        !Reaches.TryGetValue(grains, out Func<bool>? reaches) || reaches();

    /// <summary>
    /// Ends the client of <see cref="GetCoordinator"/>, if there is one, so that nobody has to wait until its session has
    /// expired. To be called while grains are still reached; who asks for the client after that gets the one that has ended.
    /// </summary>
    internal static async Task EndCoordinatorAsync(this IGrainFactory grains)
    {
        if (!Clients.TryGetValue(grains, out CoordinatorClient? client))
            return;
        Task ending = client.DisposeAsync().AsTask();
        // Where nobody is reached it gives up by itself, and there is nothing to wait for.
        if (grains.ReachesOthers())
            await ending.ConfigureAwait(false);
    }

    private static Task<WebSocket> OpenSocketAsync(IGrainFactory grains)
    {
        // Counted first: a silo that begins to stop now waits for it.
        GrainSocket socket = new(grains, Calls.GetOrCreateValue(grains));
        if (grains.ReachesOthers())
            return Task.FromResult<WebSocket>(socket);
        socket.Dispose();
        return Task.FromException<WebSocket>(new WebSocketException("The silo stops, and has no other to connect to."));
    }
}
