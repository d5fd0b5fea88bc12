using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using Coordinator.Server.Access;

namespace Coordinator.Control;

/// <summary>Warns of secrets that are stored unencrypted.</summary>
internal static class UnencryptedSecretWarningPrinter
{
    /// <summary>Names the stored secrets in a cluster that has one group and no HTTP status.</summary>
    public static async Task WriteStoredAsync(CoordinatorClient client, CancellationToken cancelled)
    {
        try
        {
            PrefixList? secret = (await QueryAsync(new Query { ListConfig = new() { CountOnly = true } })).SecretPrefixes;
            if (secret is not null && await UnencryptedSecrets.FindAsync(new() { Prefixes = { secret.Prefixes } }, QueryAsync) is { Count: > 0 } found)
            {
                await Console.Error.WriteLineAsync(CommandOutputWriter.Printable($"coordctl: {UnencryptedSecrets.Describe(found.Count, found.Keys)} "
                    + "Set Coordinator:Secrets:KeyFile, confirm any pending upgrade, and write each secret again."));
            }
        }
        // The status has been printed, so this failure must not change the exit code.
        catch (Exception e) when (e is CoordinatorException or TimeoutException)
        {
            await Console.Error.WriteLineAsync(CommandOutputWriter.Printable($"coordctl: could not check for unencrypted secrets. {e.Message}"));
        }

        Task<QueryAnswer> QueryAsync(Query query) => client.Configuration.QueryAsync(query, Client.Machine.GroupRoutingKey.OfPrefix(""), cancelled);
    }

    /// <summary>Warns if the server does not encrypt the settings from a Kubernetes Secret.</summary>
    public static async Task WriteAsync(CoordinatorClient client, string prefix, IReadOnlyList<Setting>? secrets, CancellationToken cancelled)
    {
        IEnumerable<Step> puts = (secrets ?? []).Select(secret => Step.Put(Setting.ToKey(SettingPath.ToPrefix(prefix), secret), ""));
        try
        {
            foreach (Step[] steps in puts.Chunk(Limits.TransactionOperationsMax - 1))
            {
                CommandAnswer response = await SettingsImporter.ProbeAsync(client.Configuration, steps, cancelled);
                if (response.Encrypted)
                    continue;
                await Console.Error.WriteLineAsync(CommandOutputWriter.Printable(!response.HasEncrypted
                    ? "coordctl: this server version does not report whether it encrypts the Secret's values."
                    : $"coordctl: the Secret's values are stored unencrypted under {prefix}. Configure an encryption key, and use one of the SecretPrefixes."));
                return;
            }
        }
        // A dry run requires no write permission, but the probe does.
        catch (CoordinatorException e)
        {
            await Console.Error.WriteLineAsync($"coordctl: could not determine whether the server encrypts the Secret's values ({e.Code}).");
        }
    }
}
