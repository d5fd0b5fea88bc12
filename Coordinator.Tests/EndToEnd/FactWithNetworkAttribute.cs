using System.Net;
using Coordinator.Silo.Hosting;

namespace Coordinator.Tests.EndToEnd;

/// <summary>A fact that requires a non-loopback address on this machine.</summary>
public sealed class FactWithNetworkAttribute : FactAttribute
{
    public FactWithNetworkAttribute() => Skip = IPAddress.IsLoopback(Address) ? "This machine has only loopback addresses." : null;

    public static IPAddress Address { get; } = AdvertisedAddress.Of(IPAddress.Any);
}
