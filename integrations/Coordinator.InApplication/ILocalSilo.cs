using Coordinator.Client.Connection;
using Coordinator.Server.Hosts;

namespace Coordinator.InApplication;

/// <summary>The silo that runs Coordinator in the application's process.</summary>
internal interface ILocalSilo
{
    /// <summary>The running host, or null if none is running.</summary>
    SiloHost? Running { get; }

    /// <summary>Waits for a running host, and opens an in-memory client connection to it.</summary>
    Task<IMessageChannel> OpenSocketAsync(CancellationToken cancellationToken);
}
