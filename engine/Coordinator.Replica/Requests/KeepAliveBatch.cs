using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>A gathered entry and those who asked for it.</summary>
internal sealed class KeepAliveBatch(Command command, IReadOnlyList<KeepAliveTicket> tickets, IReadOnlyList<CommandTicket> renewals)
    : CommandTicket(command, command.ToByteArray())
{
    public IReadOnlyList<KeepAliveTicket> Tickets { get; } = tickets;

    /// <summary>Of leases; they have no entries of their own.</summary>
    public IReadOnlyList<CommandTicket> Renewals { get; } = renewals;
}
