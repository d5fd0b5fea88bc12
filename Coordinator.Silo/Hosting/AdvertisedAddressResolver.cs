using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Coordinator.Peers.Startup;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Determines the address that other silos use to reach this silo, if no such address is configured. The result is
/// based on the address on which this silo listens for clients.
/// </summary>
internal static class AdvertisedAddressResolver
{
    /// <summary>Returns the address to advertise to other silos.</summary>
    /// <param name="listening">
    /// The address on which the silo serves clients. If it is a wildcard address, the machine's first network address
    /// is returned.
    /// </param>
    /// <exception cref="StartupException">The process cannot enumerate the network interfaces.</exception>
    public static IPAddress Of(IPAddress listening)
    {
        try
        {
            return ListenAddressParser.IsAny(listening) ? FirstInNetwork(listening.Equals(IPAddress.IPv6Any)) ?? IPAddress.Loopback : listening;
        }
        catch (NetworkInformationException e)
        {
            throw new StartupException(
                ExitCode.BadOptions,
                $"Cannot determine the address at which other servers reach this server: {e.Message}. Set Coordinator:Orleans:Endpoint.",
                e);
        }
    }

    private static IPAddress? FirstInNetwork(bool hasV6) => Choose(
        NetworkInterface.GetAllNetworkInterfaces()
            .Where(one => one.OperationalStatus == OperationalStatus.Up && one.NetworkInterfaceType != NetworkInterfaceType.Loopback)
            .SelectMany(one => one.GetIPProperties().UnicastAddresses)
            .Select(one => one.Address),
        hasV6);

    /// <summary>
    /// Chooses the first IPv4 address. Some container clusters have no IPv4 addresses. In that case, the method chooses
    /// the first IPv6 address that is not link-local.
    /// </summary>
    internal static IPAddress? Choose(IEnumerable<IPAddress> addresses, bool hasV6) => addresses
        .Where(address => !IPAddress.IsLoopback(address))
        .Where(address => address.AddressFamily == AddressFamily.InterNetwork || (hasV6 && !address.IsIPv6LinkLocal))
        .OrderBy(address => address.AddressFamily == AddressFamily.InterNetwork ? 0 : 1)
        .FirstOrDefault();
}
