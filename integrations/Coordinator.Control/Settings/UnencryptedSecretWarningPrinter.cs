using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Control;

/// <summary>Warns of secrets that are stored unencrypted.</summary>
internal static class UnencryptedSecretWarningPrinter
{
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
