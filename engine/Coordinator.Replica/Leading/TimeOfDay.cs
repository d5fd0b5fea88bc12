using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// What the leader's silo takes for the time of day goes into each command, whatever its sender has put there: so all replicas show people the
/// same times. Nothing is decided by it.
/// </summary>
internal static class TimeOfDay
{
    private const int FieldBytesMax = 11;

    /// <summary>The field is added behind the rest, which costs less than to write it all again: of a field that comes twice the last one counts.</summary>
    public static void Set(CommandTicket ticket, long unixMs)
    {
        Span<byte> field = stackalloc byte[FieldBytesMax];
        int length = 0;
        field[length++] = (Command.UnixMsFieldNumber << 3) | (int)WireFormat.WireType.Varint;
        ulong rest = (ulong)unixMs;
        for (; rest > 0x7F; rest >>= 7)
            field[length++] = (byte)(rest | 0x80);
        field[length++] = (byte)rest;
        byte[] payload = new byte[ticket.Payload.Length + length];
        ticket.Payload.Span.CopyTo(payload);
        field[..length].CopyTo(payload.AsSpan(ticket.Payload.Length));
        // Not in the command itself: whoever has sent that may send the same one to the next leader.
        ticket.UnixMs = unixMs;
        ticket.Propose(ticket.Command, payload);
    }
}
