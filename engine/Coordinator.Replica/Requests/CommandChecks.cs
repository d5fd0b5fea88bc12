using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>What a leader doesn't propose: what not every member can apply, what the group has no room for, and runs that are not due.</summary>
internal sealed class CommandChecks(ReplicaContext replica, CommandAnswers answers)
{
    /// <returns>Null: it may be proposed.</returns>
    public (ErrorCode Code, string Message)? RefusalOf(Command command)
    {
        // Every replica would take it for an operation that it doesn't know (rule 25).
        if (FeatureLevels.Required(command) > replica.State.FeatureLevel)
            return (ErrorCode.MemberNotUpgraded, UnknownText(command));
        ErrorCode code = IsTooMuch(command) ? ErrorCode.ConfigurationFull
            : replica.State.IsEarly(command, replica.UnixMs) ? ErrorCode.RunNotDue
            : ErrorCode.Ok;
        return code != ErrorCode.Ok && !answers.MayHaveHappened(command) ? (code, ErrorText.Of(code)) : null;
    }

    private string UnknownText(Command command)
    {
        int needed = FeatureLevels.Required(command);
        string what = command.OperationCase switch
        {
            Command.OperationOneofCase.AcquireLock when command.AcquireLock.Run is not null => "A lock for the run of a job",
            Command.OperationOneofCase.AcquireLock => needed == FeatureLevels.LeastHolds ? "A lock that is held at least for a time" : "An upgradeable lock",
            Command.OperationOneofCase.PutAccessPolicy when needed == FeatureLevels.Jobs => "An access policy with a quota of jobs",
            Command.OperationOneofCase.PutAccessPolicy when needed == FeatureLevels.Quotas => "An access policy with quotas",
            var operation => $"{operation}",
        };
        return $"{what} needs feature level {needed}, and the group is at {replica.State.FeatureLevel}: upgrade all silos, "
            + $"then confirm the upgrade (POST /v1/confirm-upgrade with level {needed}).";
    }

    /// <summary>Whether it would make a group larger that is as large as it may be.</summary>
    private bool IsTooMuch(Command command)
    {
        long bytes = replica.State.Bytes;
        long bytesMax = replica.Options.StateBytesMax;
        return (replica.State.ConfigurationBytes >= replica.Options.ConfigurationBytesMax && Grows(command))
            || (bytes >= bytesMax
                && (Grows(command) || command.OperationCase is Command.OperationOneofCase.AcquireLock or Command.OperationOneofCase.PutJob
                    or Command.OperationOneofCase.AcquireLease or Command.OperationOneofCase.Proclaim))
            // In sessions clients delete and release, too: whoever comes to make room gets one.
            || (bytes - bytesMax >= bytesMax / 16 && command.CreateSession is not null);
    }

    private bool Grows(Command command) => Grows(command.PutConfig)
        || (command.Transaction is { } all && all.Then.Concat(all.Else).Any(operation => Grows(operation.Put)));

    private bool Grows(PutConfig? put) =>
        put is not null && !(replica.State.Config.Find(put.Key) is { } before && put.Value.Length <= before.ValueSpan.Length);
}
