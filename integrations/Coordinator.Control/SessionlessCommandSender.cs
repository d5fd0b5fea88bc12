using System.Buffers.Binary;
using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Server.Instances;
using Google.Protobuf;

namespace Coordinator.Control;

/// <summary>
/// Sends an idempotent command without a session through --database. That connection has no HTTP interface, and the
/// .NET client puts its commands into a session.
/// </summary>
/// <remarks>Invariant: only one small request is open at a time, so each message contains exactly one frame.</remarks>
internal static class SessionlessCommandSender
{
    private const int MaxMessageBytes = 64 * 1024;

    /// <param name="only">The number of a single group, or null for all groups.</param>
    /// <param name="applied">Receives the number of each group that has applied the command.</param>
    public static async Task SendAsync(
        CoordctlDatabaseConnection database, Command command, int? only, CoordinatorClientOptions options, Action<int> applied, CancellationToken cancelled)
    {
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(cancelled);
        timeout.CancelAfter(options.RequestTimeout);
        try
        {
            using IMessageChannel channel = await database.OpenSocketAsync(timeout.Token);
            Hello hello = new() { ProtocolVersion = Limits.ProtocolVersion, ClientName = options.ClientName };
            Welcome welcome = (await ExchangeAsync(channel, new() { Hello = hello }, timeout.Token)).Welcome;
            foreach (int group in only is { } one ? [one] : Enumerable.Range(0, welcome.Groups))
            {
                timeout.CancelAfter(options.RequestTimeout);
                ClientFrame request = new() { CorrelationId = Math.Max(group, 0) + 1L, Group = group, Command = command };
                CommandAnswer response = (await ExchangeAsync(channel, request, timeout.Token)).Command;
                if (response.Result.Error != ErrorCode.Ok)
                    throw CoordinatorExceptionFactory.Of(response.Result.Error, response.Message);
                applied(group);
            }
        }
        catch (Exception e) when (IMessageChannel.IsLost(e) && !cancelled.IsCancellationRequested)
        {
            string reason = timeout.IsCancellationRequested ? $"No response arrived within {DurationFormat.Of(options.RequestTimeout)}." : e.Message;
            throw new CoordinatorOutcomeUnknownException($"{reason} The change may or may not have been applied. Run the command again.");
        }
    }

    private static async Task<ServerFrame> ExchangeAsync(IMessageChannel channel, ClientFrame request, CancellationToken cancelled)
    {
        byte[] message = [.. new byte[sizeof(int)], .. request.ToByteArray()];
        BinaryPrimitives.WriteInt32LittleEndian(message, message.Length - sizeof(int));
        await channel.SendAsync(message, cancelled);
        message = new byte[MaxMessageBytes];
        ServerFrame? response = (await channel.ReceiveAsync(message, cancelled)).Length < sizeof(int)
            ? null
            : ServerFrame.Parser.ParseFrom(message, sizeof(int), BinaryPrimitives.ReadInt32LittleEndian(message));
        return response switch
        {
            null or { Goodbye: not null } => throw new IOException("The instance closed the connection."),
            { Failure: { } failure } => throw CoordinatorExceptionFactory.Of(failure.Code, failure.Message),
            _ => response,
        };
    }
}
