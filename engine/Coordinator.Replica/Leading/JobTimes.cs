using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// What the leader's silo takes for the time of day goes into each command about jobs, whatever its sender has put there. Applying it asks
/// no clock: it compares two numbers in the log. So a clock that is wrong can hold a run back, and can't start it twice (rule 29).
/// </summary>
internal static class JobTimes
{
    public static void Set(CommandTicket ticket, long unixMs)
    {
        Command command = ticket.Command;
        if (command is not ({ PutJob: not null } or { ChangeJob: not null } or { AcquireLock.Run: not null } or { ReleaseLock.Result: not null }))
            return;
        Command timed = command.Clone();
        if (timed.PutJob is { } put)
            put.AsOfUnixMs = unixMs;
        else if (timed.ChangeJob is { } change)
            change.AsOfUnixMs = unixMs;
        else if (timed.AcquireLock?.Run is { } run)
            run.AsOfUnixMs = unixMs;
        else
            timed.ReleaseLock.Result.AsOfUnixMs = unixMs;
        ticket.Propose(timed, timed.ToByteArray());
    }
}
