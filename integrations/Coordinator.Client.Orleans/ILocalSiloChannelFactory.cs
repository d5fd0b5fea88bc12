using Coordinator.Client.Connection;

namespace Coordinator.Client.Orleans;

/// <summary>Connects a client to the silo in its process. Unlike grain calls, this needs no thread pool.</summary>
internal interface ILocalSiloChannelFactory
{
    /// <returns>The connection, or null if the silo is stopping and the client must reach another silo.</returns>
    Task<IMessageChannel>? TryOpenAsync(CancellationToken cancellationToken);
}
