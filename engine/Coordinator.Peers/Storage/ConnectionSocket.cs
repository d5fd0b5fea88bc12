using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Npgsql;
using Npgsql.Internal;

// The connector is internal to Npgsql and can change in any version. The type comment below explains why it is used.
#pragma warning disable NPG9001

namespace Coordinator.Peers.Storage;

/// <summary>Provides access to a connection's socket, so that it can be closed while a command is in flight.</summary>
/// <remarks>
/// The only public way to abort a command in Npgsql is a cancel request. That is unsafe, because PostgreSQL reports
/// success when a wait for a synchronous standby is canceled (safety rule 7). This class therefore reads a private
/// field of Npgsql's connector, and the package version is pinned. An incompatible version fails on the first
/// connection instead of during the first outage.
/// </remarks>
internal static class ConnectionSocket
{
    private const int TcpUserTimeout = 18;

    /// <summary>Allows for three retransmissions on a local network.</summary>
    private const int MaxUnacknowledgedMs = 2_000;

    private const string ReadBuffer = "Npgsql.Internal.NpgsqlReadBuffer, Npgsql";

    /// <summary>Returns the connection's socket, or throws if it is not accessible.</summary>
    public static Socket Of(NpgsqlConnection connection) =>
        ConnectorOf(connection) is { } connector && SocketOf(connector) is { } socket
            ? socket
            : throw new InvalidOperationException("The connection has no socket because it is not open.");

    /// <summary>Returns whether the other end of the connection is on this machine.</summary>
    public static bool IsLocal(NpgsqlConnection connection) =>
        Of(connection) is not { RemoteEndPoint: IPEndPoint remote, LocalEndPoint: IPEndPoint local }
        || IPAddress.IsLoopback(remote.Address) || remote.Address.Equals(local.Address);

    /// <summary>
    /// Makes Linux close the connection when the other machine stops acknowledging packets. Unlike a command timeout,
    /// this limit does not affect a long statement.
    /// </summary>
    public static void LimitRetransmissions(NpgsqlConnection connection)
    {
        if (OperatingSystem.IsLinux() && !IsLocal(connection))
            Of(connection).SetRawSocketOption((int)SocketOptionLevel.Tcp, TcpUserTimeout, BitConverter.GetBytes(MaxUnacknowledgedMs));
    }

    /// <summary>Returns whether Npgsql has read bytes from the socket that it has not processed yet.</summary>
    public static bool HasBufferedInput(NpgsqlConnection connection) => ConnectorOf(connection) is { } connector && BytesLeftOf(BufferOf(connector)) > 0;

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_ReadBuffer")]
    [return: UnsafeAccessorType(ReadBuffer)]
    private static extern object BufferOf(NpgsqlConnector connector);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_ReadBytesLeft")]
    private static extern int BytesLeftOf([UnsafeAccessorType(ReadBuffer)] object buffer);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Connector")]
    private static extern NpgsqlConnector? ConnectorOf(NpgsqlConnection connection);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_socket")]
    private static extern ref Socket? SocketOf(NpgsqlConnector connector);
}
