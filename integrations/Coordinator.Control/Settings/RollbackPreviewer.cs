using Coordinator.Client;
using Coordinator.Configuration;

namespace Coordinator.Control;

/// <summary>Computes and prints the changes that "config rollback" makes.</summary>
internal static class RollbackPreviewer
{
    public static async Task<ConfigChangeOutput[]> ReadAsync(CoordinatorConfiguration configuration, string name, long revision, CancellationToken cancelled)
    {
        string folder = KeyFolderOperations.IsPrefix(name) ? SettingPath.ToPrefix(name) : name;
        ConfigSnapshot then = await KeyFolderOperations.ReadAsync(configuration, folder, revision, cancelled);
        ConfigSnapshot now = await KeyFolderOperations.ReadAsync(configuration, folder, null, cancelled);
        return [.. KeyFolderOperations.FindChanges(then, now).OrderBy(change => change.Key, StringComparer.Ordinal).Select(change => new ConfigChangeOutput(
            change.Then is null ? ConfigChangeKind.Deleted : ConfigChangeKind.Put, change.Key, change.Now is { } present ? ConfigEntryOutput.Of(present) : null,
            change.Then is { } former ? ConfigEntryOutput.Of(former) : null, Revision: null))];
    }

    /// <summary>Prints the changes with secrets masked, followed by their number.</summary>
    public static void Write(TextWriter output, ConfigChangeOutput[] changes)
    {
        foreach (ConfigChangeOutput change in changes)
        {
            if (change.Before is { } before)
                output.WriteLine(CommandOutputWriter.Printable($"- {change.Key} = {before.Listed}"));
            if (change.Now is { } after)
                output.WriteLine(CommandOutputWriter.Printable($"+ {change.Key} = {after.Listed}"));
        }
        output.WriteLine($"{changes.Count(change => change.Now is not null)} to write, {changes.Count(change => change.Now is null)} to delete");
    }

    /// <summary>Whether a person can respond to a prompt, which requires that no stream is redirected.</summary>
    public static bool IsTerminal => !Console.IsInputRedirected && !Console.IsOutputRedirected && !Console.IsErrorRedirected;

    public static async Task<bool> ConfirmAsync(CancellationToken cancelled)
    {
        await Console.Error.WriteAsync("Apply these changes? [y/N] ");
        string? response = await Task.Run(Console.ReadLine, cancelled).WaitAsync(cancelled);
        return response?.Trim().ToUpperInvariant() is "Y" or "YES";
    }
}
