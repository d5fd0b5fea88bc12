using Coordinator.Client.Settings;
using Coordinator.Replica.State;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Server.Access;

/// <summary>
/// Combines the options for secrets and validated prefixes from code and from the configuration. An option that code
/// has set takes precedence.
/// </summary>
internal sealed class EffectiveSecretOptions
{
    public static readonly IReadOnlyList<string> DefaultPrefixes = [SecretPrefixSet.DefaultPrefix];

    private IReadOnlyList<string> _configuredPrefixes = DefaultPrefixes;

    public IReadOnlyList<ReadOnlyMemory<byte>>? KeysInCode { get; set; }

    public IReadOnlyList<string>? PrefixesInCode { get; set; }

    public IReadOnlyList<string>? CheckedPrefixesInCode { get; set; }

    /// <summary>The options from the configuration, or null if they add nothing to those from code.</summary>
    public ConfiguredSecretOptions? Configured { get; private set; }

    /// <summary>The configured options while they wait for the feature level, and otherwise null.</summary>
    public ConfiguredSecretOptions? Pending => Configured is { IsActive: false } pending ? pending : null;

    public IReadOnlyList<ReadOnlyMemory<byte>> DecryptionKeys => KeysInCode ?? Configured?.Keys ?? [];

    public IReadOnlyList<ReadOnlyMemory<byte>> EncryptionKeys => KeysInCode ?? Active?.Keys ?? [];

    /// <summary>The ID of the configured key while that key encrypts, and otherwise 0.</summary>
    public uint ConfiguredKeyId => KeysInCode is null ? Active?.KeyId ?? 0 : 0;

    /// <summary>The ID of the cluster's key if the configured file is unusable, and otherwise 0.</summary>
    public uint MissingKeyId => KeysInCode is null && Active is { Problem: not null } active ? active.RecordedKeyId : 0;

    /// <summary>The secret prefixes, including pending ones. They decide masking and warnings.</summary>
    public IReadOnlyList<string> DeclaredPrefixes => PrefixesInCode ?? _configuredPrefixes;

    public IReadOnlyList<string> Prefixes => PrefixesInCode ?? (Active is null ? DefaultPrefixes : _configuredPrefixes);

    public IReadOnlyList<string> CheckedPrefixes => CheckedPrefixesInCode ?? Active?.CheckedPrefixes ?? [];

    /// <summary>Returns the steps that encrypt secrets that are stored as plaintext.</summary>
    public string RemedyFor(IEnumerable<string> keys, int level)
    {
        if (DecryptionKeys.Count == 0)
        {
            string action = Configured?.Problem is null ? "Set" : "Correct the unusable";
            return $"{action} Coordinator:Secrets:KeyFile, restart, and write each secret again.";
        }

        bool isEncryptionActive = Pending is null
            && (level >= FeatureLevels.SecretSpellings || keys.All(key => SecretValueProtector.BeginsWithAny(key, Prefixes)));
        return isEncryptionActive
            ? "Write each secret again to encrypt it."
            : "Run coordctl confirm-upgrade to start the encryption, and write each secret again.";
    }

    private ConfiguredSecretOptions? Active => Configured is { IsActive: true } active ? active : null;

    /// <summary>Reads the options that code has not set. Call this method after the code has run.</summary>
    public void Bind(IConfiguration? configuration)
    {
        if (configuration is null || Configured is not null)
            return;

        ConfiguredSecretOptions read = new(new SettingReader(configuration.GetSection("Coordinator")));
        bool addsKeys = KeysInCode is null && (read.KeyFile is not null || read.Problem is not null);
        bool addsPrefixes = PrefixesInCode is null && read.SecretPrefixes.Count > 0;
        bool addsCheckedPrefixes = CheckedPrefixesInCode is null && read.CheckedPrefixes.Count > 0;
        if (addsKeys || addsPrefixes || addsCheckedPrefixes)
            Configured = read;

        // Keys in code already encrypt the default prefix, which a formerly ignored option must not end.
        if (read.SecretPrefixes.Count > 0)
            _configuredPrefixes = KeysInCode is null ? read.SecretPrefixes : [.. read.SecretPrefixes.Union(DefaultPrefixes)];
    }

    public EffectiveSecretOptions Copy() => (EffectiveSecretOptions)MemberwiseClone();
}
