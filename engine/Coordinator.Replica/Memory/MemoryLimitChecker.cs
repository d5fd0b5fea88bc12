using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>Rejects the writes of settings that would exceed the leader's <see cref="MemoryLimits"/>.</summary>
/// <remarks>
/// Accepted writes count until they complete, so concurrent writers cannot exceed a limit together. Deletes, locks,
/// partition records, drops of rollouts and Orleans' membership always pass.
/// </remarks>
internal sealed class MemoryLimitChecker(ReplicaContext replica)
{
    /// <summary>The message for a write that was not proposed, and that must wait for earlier writes.</summary>
    public const string BacklogText = "Earlier changes of settings are still being stored. Try again shortly.";

    /// <summary>Smaller writes fill the log and the history too slowly to matter.</summary>
    private const int LargeWriteBytes = 4096;

    /// <summary>Drafts have their own room, so that changes are still validated at the limit.</summary>
    private const long DraftBytes = 4 << 20;

    private readonly Queue<(CommandTicket Ticket, long Growth, int Bytes)> _pending = new();
    private long _pendingGrowth;
    private long _pendingBytes;
    private SettingsUsage _reported;

    /// <summary>Forgets completed writes, and reports this group's usage to the other groups of the process.</summary>
    public void EndTurn()
    {
        while (_pending.TryPeek(out (CommandTicket Ticket, long Growth, int Bytes) oldest) && oldest.Ticket.IsCompleted)
        {
            _pending.Dequeue();
            _pendingGrowth -= oldest.Growth;
            _pendingBytes -= oldest.Bytes;
        }

        if (replica.Options.Memory is not { } limits)
            return;

        SettingsUsage usage = SettingsUsage.Of(replica.State.Config);
        if (usage != _reported)
        {
            _reported = usage;
            limits.Usage.Update(replica.Key.Group, usage);
        }
    }

    /// <summary>Returns the error for a command, or reserves its memory and returns <see langword="null"/>.</summary>
    public (ErrorCode Code, string Message)? Admit(CommandTicket ticket)
    {
        Command command = ticket.Command;
        int bytes = ticket.Payload.Length;
        if (replica.Options.Memory is not { } limits || !IsLimited(command))
            return null;

        ConfigStore store = replica.State.Config;
        SettingsUsage used = limits.Usage.Update(replica.Key.Group, SettingsUsage.Of(store));
        long room = limits.CurrentBytes - used.Current;

        // A rollback restores at most the history. This check usually avoids a scan of its prefix.
        bool isRollbackThatFits = command.RollBackConfig is not null && used.History <= room;
        if (isRollbackThatFits)
            return null;

        long growth = Math.Max(0, SettingsGrowthEstimator.Of(command, store));
        bool isDraft = command.AuditAction == AuditAction.DraftRollout;
        if (isDraft)
            room = GetRoomForDraft(command, store, room);

        if (growth > 0 && growth > room)
            return Full("The settings", limits.CurrentBytes, "Delete keys", limits);

        bool isLarge = bytes >= LargeWriteBytes;
        if (isLarge && !isDraft && ExceedsTotalLimit(used, limits))
            return Full("The settings and their history", limits.TotalBytes, "Erase old values with coordctl config erase-history", limits);

        if (MustWaitForEarlierWrites(growth, room, isLarge, limits))
            return (ErrorCode.Overloaded, BacklogText);

        _pending.Enqueue((ticket, growth, bytes));
        _pendingGrowth += growth;
        _pendingBytes += bytes;
        return null;
    }

    /// <summary>Returns whether the limits apply to a command, because it writes or restores settings.</summary>
    private static bool IsLimited(Command command)
    {
        if (command.AuditAction == AuditAction.DropRollout)
            return false;

        return command.RollBackConfig is not null || SettingsGrowthEstimator.PutsSetting(command);
    }

    /// <summary>Returns the larger of the room for settings and the unused part of <see cref="DraftBytes"/>.</summary>
    private static long GetRoomForDraft(Command command, ConfigStore store, long room)
    {
        if (room >= DraftBytes)
            return room;
        if (command.Transaction?.Then.FirstOrDefault(operation => operation.Put is not null) is not { } draft)
            return room;

        return Math.Max(room, DraftBytes - SettingsGrowthEstimator.SizeOfDrafts(store, draft.Put.Key));
    }

    private static bool ExceedsTotalLimit(SettingsUsage used, MemoryLimits limits) =>
        Math.Min(used.Current, limits.CurrentBytes) + used.History > limits.TotalBytes;

    /// <summary>Returns whether earlier writes have reserved the room, or have filled the backlog of the log.</summary>
    private bool MustWaitForEarlierWrites(long growth, long room, bool isLarge, MemoryLimits limits)
    {
        bool isRoomReserved = growth > 0 && growth + _pendingGrowth > room;
        if (isRoomReserved)
            return true;

        return isLarge && _pendingBytes + replica.Activation.Snapshots.BacklogBytes > limits.BacklogBytes;
    }

    private static (ErrorCode, string) Full(string subject, long limit, string remedy, MemoryLimits limits) => (
        ErrorCode.ConfigurationFull,
        limits.OverrideBytes > 0
            ? $"{subject} would exceed {limit >> 20} MiB. {remedy}, or raise Coordinator:MaxConfigurationMiB."
            : $"{subject} would exceed {limit >> 20} MiB, which is the most that a process with a {limits.HeapBytes >> 20} MiB heap can safely reload. "
                + $"{remedy}, add memory, or override the limit with Coordinator:MaxConfigurationMiB.");
}
