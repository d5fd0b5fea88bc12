using System.CommandLine;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Client.Machine;

namespace Coordinator.Control;

/// <summary>The commands for the history of settings: "config watch", "history", "diff" and "rollback".</summary>
internal static class ConfigHistoryCommands
{
    private const int MaxTries = 8;

    public static Command Watch()
    {
        Argument<string> prefix = new("prefix")
        {
            DefaultValueFactory = _ => "",
            Description = "Watches only keys that begin with this prefix.",
            CompletionSources = { NameCompletionProvider.Keys },
        };
        Option<long?> from = new("--from") { Description = "The first revision to print. The default is the next revision.", HelpName = "revision" };
        Command watch = new("watch", "Prints each change until you stop the command.") { prefix, from };
        watch.SetAction(async (parsed, cancelled) =>
        {
            // This process would not see the changes that an instance makes after it has started.
            if (GlobalOptions.IsOffline(parsed))
            {
                await Console.Error.WriteLineAsync("coordctl: watch requires a running application instance. Use \"config history\" for past changes.");
                return ExitCode.Unreachable;
            }
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            await foreach (ConfigUpdate update in client.Configuration.WatchPrefixAsync(
                parsed.GetRequiredValue(prefix), new WatchOptions { FromRevision = parsed.GetValue(from) }, cancelled))
            {
                foreach (ConfigChange change in update.Changes)
                    ConfigChangeOutput.Of(change, update).Write(parsed);
            }
            return ExitCode.Done;
        });
        return watch;
    }

    public static Command History()
    {
        Argument<string> key = new("key") { CompletionSources = { NameCompletionProvider.Keys } };
        Option<ParsedTime?> at = TimeOptionFactory.Create("--at", "Shows only the value at this time."),
            since = TimeOptionFactory.Create("--since", "Shows only changes since this time.");
        Command history = new("history", "Shows a key's retained history, oldest first. Exits with code 1 if there is none.") { key, at, since };
        history.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            List<ConfigChangeOutput> changes = await ReadAsync(client.Configuration, parsed.GetRequiredValue(key), cancelled);
            // Read the archive last, so that a change that moves there in the meantime is not missed.
            List<ConfigChangeOutput> archived = await ReadArchivedAsync(client.Configuration, parsed.GetRequiredValue(key), cancelled);
            changes = [.. archived.Concat(changes).DistinctBy(change => change.Revision).OrderBy(change => change.Revision)];
            if (TimeOptionFactory.Read(parsed, at) is { } then)
            {
                long revision = await client.Configuration.FindRevisionAsync(then, parsed.GetRequiredValue(key), cancelled);
                // This read fails with the reason if the value of that time was discarded.
                await client.Configuration.GetAsync(parsed.GetRequiredValue(key), new ReadOptions { Revision = revision }, cancelled);
                changes = [.. changes.Where(change => change.Revision <= revision).TakeLast(1)];
            }
            if (TimeOptionFactory.Read(parsed, since) is { } from)
                changes.RemoveAll(change => change.At is null || change.At < from);
            if (CommandOutputWriter.IsJson(parsed))
            {
                changes.ForEach(CommandOutputWriter.WriteJson);
            }
            else if (changes.Count > 0)
            {
                CommandOutputWriter.WriteTable(["time", "revision", "version", "value"], changes.Select(change => (IReadOnlyList<string>)
                [
                    change.At is { } time ? HumanTimeFormat.Format(time) : "", Number(change.Revision), Number(change.Now?.Version),
                    change.Now?.Short ?? "(deleted)", ]));
            }
            else
            {
                await Console.Error.WriteLineAsync(
                    $"coordctl: no value or change of key {parsed.GetValue(key)} was found "
                    + $"{((parsed.GetValue(at) ?? parsed.GetValue(since)) is null ? "in the retained history" : "for that time")}.");
            }
            return changes.Count > 0 ? ExitCode.Done : ExitCode.No;
        });
        return history;
    }

    public static Command Diff()
    {
        Argument<string> prefix = new("prefix")
        {
            Description = "For example, shop selects the key shop and all keys under shop/, shop: and shop__. \"\" selects all keys.",
            CompletionSources = { NameCompletionProvider.Keys },
        };
        Argument<long?> before = new("before") { Description = "The earlier revision. Alternatively, use --at.", Arity = ArgumentArity.ZeroOrOne };
        Argument<long?> after = new("after") { Description = "The later revision. The default is the current revision.", Arity = ArgumentArity.ZeroOrOne };
        Option<ParsedTime?> at = TimeOptionFactory.Create("--at", "Compares from the revision that was current at this time.");
        Command diff =
            new("diff", "Shows the changes between two revisions, or since a time. Exits with code 1 if there are none.") { prefix, before, after, at };
        diff.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            async Task<Dictionary<string, ConfigEntry>> ReadAsync(long? revision) =>
                (await KeyFolderOperations.ReadAsync(client.Configuration, parsed.GetRequiredValue(prefix), revision, cancelled))
                    .Entries.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
            long from = await RevisionAsync(parsed, client, parsed.GetRequiredValue(prefix), parsed.GetValue(before), at, cancelled);
            Dictionary<string, ConfigEntry> old = await ReadAsync(from), now = await ReadAsync(parsed.GetValue(after));
            ConfigChangeOutput[] changes =
            [
                .. old.Keys.Union(now.Keys).Order(StringComparer.Ordinal)
                    .Select(key => (Key: key, Old: old.GetValueOrDefault(key), New: now.GetValueOrDefault(key)))
                    .Where(pair => pair.Old?.ModifyRevision != pair.New?.ModifyRevision)
                    .Select(pair => new ConfigChangeOutput(
                        pair.New is null ? ConfigChangeKind.Deleted : ConfigChangeKind.Put, pair.Key, pair.Old is { } was ? ConfigEntryOutput.Of(was) : null,
                        pair.New is { } isNow ? ConfigEntryOutput.Of(isNow) : null, pair.New?.ModifyRevision, pair.New?.ModifiedAt)),
            ];
            foreach (ConfigChangeOutput change in changes)
                change.Write(parsed);
            return changes.Length > 0 ? ExitCode.Done : ExitCode.No;
        });
        return diff;
    }

    public static Command RollBack()
    {
        Argument<string> prefix = new("prefix")
        {
            Description = "For example, shop selects the key shop and all keys under shop/, shop: and shop__. \"\" selects all keys.",
            CompletionSources = { NameCompletionProvider.Keys },
        };
        Argument<long?> revision = new("revision") { Description = "The revision to restore. Alternatively, use --at.", Arity = ArgumentArity.ZeroOrOne };
        Option<ParsedTime?> at = TimeOptionFactory.Create("--at", "Restores the revision that was current at this time.");
        Option<bool> dryRun = new("--dry-run") { Description = "Shows the changes without applying them." };
        Option<bool> yes = new("--yes", "-y") { Description = "Does not ask for confirmation on a terminal." };
        Command rollBack = new("rollback", "Restores the keys under a prefix to their values at a revision or time, as one new revision.")
        {
            prefix, revision, at, dryRun, yes,
        };
        rollBack.SetAction(async (parsed, cancelled) =>
        {
            await using CoordinatorClient client = GlobalOptions.Open(parsed);
            long then = await RevisionAsync(parsed, client, parsed.GetRequiredValue(prefix), parsed.GetValue(revision), at, cancelled);
            ConfigChangeOutput[] changes = await RollbackPreviewer.ReadAsync(client.Configuration, parsed.GetRequiredValue(prefix), then, cancelled);
            if (parsed.GetValue(dryRun))
            {
                if (CommandOutputWriter.IsJson(parsed))
                    Array.ForEach(changes, CommandOutputWriter.WriteJson);
                else
                    RollbackPreviewer.Write(Console.Out, changes);
                return ExitCode.Done;
            }
            // Standard output contains only the revision, which scripts parse.
            if (changes.Length > 0)
                RollbackPreviewer.Write(Console.Error, changes);
            if (changes.Length > 0 && !parsed.GetValue(yes) && RollbackPreviewer.IsTerminal)
            {
                if (!await RollbackPreviewer.ConfirmAsync(cancelled))
                {
                    await Console.Error.WriteLineAsync("coordctl: nothing was rolled back.");
                    return ExitCode.No;
                }
                if (!(await RollbackPreviewer.ReadAsync(client.Configuration, parsed.GetRequiredValue(prefix), then, cancelled)).SequenceEqual(changes))
                    throw new ConditionFailedException("The keys changed after they were listed. Nothing was rolled back. Run the command again.");
            }
            if (await KeyFolderOperations.RollBackAsync(client.Configuration, parsed.GetRequiredValue(prefix), then, cancelled) is not { } made)
            {
                await Console.Error.WriteLineAsync(
                    $"coordctl: neither key {parsed.GetValue(prefix)} nor any key under {parsed.GetValue(prefix)}/ exists now or existed at that revision.");
                return ExitCode.No;
            }
            await ActiveRolloutWarningPrinter.WarnOfFolderAsync(client, parsed.GetRequiredValue(prefix), cancelled);
            Console.WriteLine(CommandOutputWriter.IsJson(parsed) ? $"{{\"revision\":{made}}}" : $"revision {made}");
            return ExitCode.Done;
        });
        return rollBack;
    }

    private static async Task<long> RevisionAsync(
        ParseResult parsed, CoordinatorClient client, string name, long? revision, Option<ParsedTime?> at, CancellationToken cancelled)
    {
        if ((revision is null) == (parsed.GetValue(at) is null))
            throw new ArgumentException("Specify either a revision (see \"history\") or a time with --at, but not both.");
        if (TimeOptionFactory.Read(parsed, at) is not { } time)
            return revision!.Value;
        long found = await client.Configuration.FindRevisionAsync(time, name, cancelled);
        await Console.Error.WriteLineAsync($"coordctl: revision {found} was current at that time.");
        return found;
    }

    private static async Task<List<ConfigChangeOutput>> ReadArchivedAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled)
    {
        List<ConfigChangeOutput> changes = [];
        Contracts.QueryAnswer page;
        do
        {
            Contracts.Query query = new() { GetConfig = new() { Key = key, ArchivedAfter = changes.LastOrDefault()?.Revision ?? 0 } };
            page = await configuration.QueryAsync(query, GroupRoutingKey.Of(key), cancelled);
            changes.AddRange(page.Entries.Select(entry => ConfigEntry.Of(entry, page.Position)).Select(entry => entry.Version == 0
                ? new ConfigChangeOutput(ConfigChangeKind.Deleted, key, null, null, entry.ModifyRevision, entry.ModifiedAt)
                : new ConfigChangeOutput(ConfigChangeKind.Put, key, null, ConfigEntryOutput.Of(entry), entry.ModifyRevision, entry.ModifiedAt)));
        }
        while (page.More);
        return changes;
    }

    /// <summary>Reads the changes of a key that are in the watch buffer.</summary>
    private static async Task<List<ConfigChangeOutput>> ReadAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled)
    {
        long now = await NowAsync(configuration, key, cancelled);
        List<ConfigChangeOutput> changes = [];
        long from = 1;
        for (int tries = 0; ; tries++)
        {
            try
            {
                // Read the value at the oldest retained revision, then the changes after it.
                if (from > 1 && await configuration.GetAsync(key, new ReadOptions { Revision = from - 1 }, cancelled) is { } oldest)
                {
                    changes.Add(
                        new ConfigChangeOutput(ConfigChangeKind.Put, key, null, ConfigEntryOutput.Of(oldest), oldest.ModifyRevision, oldest.ModifiedAt));
                    // Return early if the key has not changed since the oldest retained revision. A watch would take
                    // longer to show that there are no changes.
                    if ((await configuration.GetAsync(key, cancellationToken: cancelled))?.ModifyRevision == oldest.ModifyRevision)
                        return changes;
                }
                // Only the current revision is retained, so a watch would block until the next write.
                if (from > now)
                    return changes;
                await foreach (ConfigUpdate update in configuration.WatchAsync(key, new WatchOptions { FromRevision = from, ReportProgress = true }, cancelled))
                {
                    changes.AddRange(update.Changes.Select(change => ConfigChangeOutput.Of(change, update)));
                    if (update.Revision >= now)
                        return changes;
                }
            }
            catch (RevisionCompactedException e) when (e.CompactedRevision >= from && tries <= MaxTries)
            {
                changes.Clear();
                now = await NowAsync(configuration, key, cancelled);
                // The history was compacted during the read, and concurrent writes keep advancing the oldest retained
                // revision. Start at a later revision on each retry, because a later revision stays readable longer.
                from = e.CompactedRevision + 1 + (tries == 0 ? 0 : Math.Max(0, now - e.CompactedRevision) >> (MaxTries - tries));
            }
        }
    }

    /// <summary>
    /// Returns the current configuration revision of the key's Raft group. The revision is taken from the first
    /// progress event of a watch.
    /// </summary>
    private static async Task<long> NowAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled) =>
        (await configuration.WatchAsync(key, new WatchOptions { ReportProgress = true }, cancelled).FirstAsync(cancelled)).Revision;

    private static string Number(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? "";
}
