using System.Net;
using System.Net.Sockets;
using Coordinator.Grains.Storage;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>
/// Where other instances reach this one: at the address from which it reaches the database, since they all reach that. With the
/// database on the same machine this is the loopback address.
/// </summary>
internal static class InstanceAddress
{
    /// <exception cref="SocketException">The database's name is not known, or no network leads there.</exception>
    public static async Task<IPAddress> TowardsAsync(string connectionString, CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder database = ConnectionStringReader.Read(connectionString);
        string[] hosts = (database.Host ?? "localhost").Split(',', StringSplitOptions.TrimEntries);
        for (int i = 0; i < hosts.Length - 1; i++)
        {
            try
            {
                return await TowardsAsync(hosts[i], database.Port, cancellationToken);
            }
            catch (SocketException)
            {
                // One of several that is gone: the next one.
            }
        }
        return await TowardsAsync(hosts[^1], database.Port, cancellationToken);
    }

    private static async Task<IPAddress> TowardsAsync(string host, int port, CancellationToken cancellationToken)
    {
        // A folder with a socket.
        if (host.StartsWith('/') || host.StartsWith('@'))
            return IPAddress.Loopback;
        if (IPEndPoint.TryParse(host, out IPEndPoint? named) && named.Port > 0)
            (host, port) = (named.Address.ToString(), named.Port);
        else if (host.Split(':') is [var name, var number] && int.TryParse(number, out int given))
            (host, port) = (name, given);
        foreach (IPAddress address in await Dns.GetHostAddressesAsync(host, cancellationToken))
        {
            // Nothing is sent: the kernel only chooses the way.
            using Socket way = new(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            try
            {
                await way.ConnectAsync(address, port, cancellationToken);
                return ((IPEndPoint)way.LocalEndPoint!).Address;
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.NetworkUnreachable or SocketError.HostUnreachable or SocketError.AddressNotAvailable)
            {
                // An IPv6 address where there is no such network: the next one.
            }
        }
        throw new SocketException((int)SocketError.NetworkUnreachable);
    }
}
