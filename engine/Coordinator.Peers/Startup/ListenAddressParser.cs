using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Coordinator.Peers.Startup;

/// <summary>
/// Parses the address that a silo listens on. It consists of <c>http</c> or <c>https</c>, an IP address,
/// <c>localhost</c> or <c>*</c>, and a port.
/// </summary>
internal static class ListenAddressParser
{
    public const string Default = "http://127.0.0.1:7400";
    public const string Allowed =
        "http://ADDRESS:PORT or https://ADDRESS:PORT, where ADDRESS is an IP address, localhost or * (all IPv4 and "
        + "IPv6 addresses) and PORT is 0 (any free port) to 65535";

    private const string Plain = "http://";
    private const string Secure = "https://";

    public static bool IsSecure(string text) => text.StartsWith(Secure, StringComparison.OrdinalIgnoreCase);

    public static IPEndPoint? Parse(string text)
    {
        string rest = IsSecure(text) ? text[Secure.Length..]
            : text.StartsWith(Plain, StringComparison.OrdinalIgnoreCase) ? text[Plain.Length..] : "";
        rest = rest.EndsWith('/') ? rest[..^1] : rest;
        int colon = rest.LastIndexOf(':');
        if (colon <= 0
            || !ushort.TryParse(rest[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out ushort port))
        {
            return null;
        }

        return ParseHost(rest[..colon]) is { } address ? new IPEndPoint(address, port) : null;
    }

    /// <summary>Returns whether the address is a wildcard address.</summary>
    public static bool IsAny(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);

    /// <summary>
    /// Returns the wildcard address for the given address family. The IPv6 wildcard also covers IPv4.
    /// </summary>
    public static IPAddress AnyOf(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;

    /// <summary>Returns the endpoint if its port is free, or else the endpoint with the next free port.</summary>
    public static IPEndPoint FirstFree(IPEndPoint wanted)
    {
        for (int port = wanted.Port; port < IPEndPoint.MaxPort; port++)
        {
            if (IsFree(new IPEndPoint(wanted.Address, port)))
                return new IPEndPoint(wanted.Address, port);
        }
        return new IPEndPoint(wanted.Address, 0);
    }

    public static bool IsFree(IPEndPoint endpoint)
    {
        using Socket probe = new(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        if (endpoint.Address.Equals(IPAddress.IPv6Any))
            probe.DualMode = true; // The web server also listens in dual mode on this address.
        try
        {
            probe.Bind(endpoint);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static IPAddress? ParseHost(string host)
    {
        if (host.Equals("localhost", StringComparison.OrdinalIgnoreCase))
        {
            return IPAddress.Loopback;
        }

        if (host == "*")
        {
            return Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        }

        // IPAddress accepts "1" and "127.1", which are almost certainly mistakes. An IPv6 address must be in brackets.
        bool isV6 = host.StartsWith('[') && host.EndsWith(']');
        bool isV4 = host.Count(c => c == '.') == 3;
        if (!isV6 && !isV4)
            return null;

        string unbracketed = isV6 ? host[1..^1] : host;
        return IPAddress.TryParse(unbracketed, out IPAddress? address) ? address : null;
    }

    /// <inheritdoc cref="ReachableFromHere(Uri)"/>
    /// <param name="url">A listen address. Any other text is returned unchanged.</param>
    public static string ReachableFromHere(string url) => Parse(url) is { } listens && IsAny(listens.Address)
        ? $"{(IsSecure(url) ? Secure : Plain)}127.0.0.1:{listens.Port}"
        : url;

    /// <summary>
    /// Replaces a wildcard address with the loopback address, so that a local client can connect to it.
    /// </summary>
    public static Uri ReachableFromHere(Uri address) =>
        IPAddress.TryParse(address.Host.Trim('[', ']'), out IPAddress? ip) && IsAny(ip)
            ? new UriBuilder(address) { Host = "127.0.0.1" }.Uri
            : address;
}
