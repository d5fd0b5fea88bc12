using System.Net;
using Coordinator.Silo.Hosting;

namespace Coordinator.Tests.EndToEnd;

/// <summary>A fact that needs an address of this machine other than loopback.</summary>
public sealed class FactWithNetworkAttribute : FactAttribute
{
    public FactWithNetworkAttribute() => Skip = IPAddress.IsLoopback(Address) ? "This machine has only loopback addresses." : null;

    public static IPAddress Address { get; } = AdvertisedAddress.Of(IPAddress.Any);
}
