using System.Net;
using Coordinator.Silo.Hosting;

namespace Coordinator.Tests.EndToEnd;

/// <summary>An xUnit fact that is skipped unless this machine has a non-loopback address.</summary>
public sealed class FactWithNetworkAttribute : FactAttribute
{
    public FactWithNetworkAttribute() => Skip = IPAddress.IsLoopback(Address) ? "This machine has only loopback addresses." : null;

    public static IPAddress Address { get; } = AdvertisedAddressResolver.Of(IPAddress.Any);
}
