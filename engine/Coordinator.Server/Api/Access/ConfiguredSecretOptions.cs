using Coordinator.Client.Settings;
using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Server.Access;

/// <summary>The encryption keys, secret prefixes and validated prefixes in the Coordinator section.</summary>
/// <remarks>
/// Earlier versions ignore these options in an application. The keys therefore decrypt immediately, but the options
/// affect an application's writes only when no such version can run (safety rule 25).
/// </remarks>
internal sealed class ConfiguredSecretOptions
{
    private readonly TaskCompletionSource _activated = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ConfiguredSecretOptions(SettingReader settings)
    {
        SecretPrefixes = settings.List("Secrets:Prefixes");
        CheckedPrefixes = settings.List("CheckedPrefixes");
        try
        {
            KeyFile = settings.Path("Secrets:KeyFile");
            Keys = KeyFile is null ? [] : SecretKeyFileReader.Read(KeyFile);
            KeyId = SecretKey.IdOfFirst(Keys);
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            Problem = $"Coordinator:Secrets:KeyFile {KeyFile} cannot be used: {e.Message}";
        }
    }

    public string? KeyFile { get; }

    public IReadOnlyList<ReadOnlyMemory<byte>> Keys { get; } = [];

    public uint KeyId { get; }

    /// <summary>The ID of the key that the cluster used when this instance started, or 0.</summary>
    public uint RecordedKeyId { get; private set; }

    /// <summary>The reason why the key file cannot be used, or null.</summary>
    public string? Problem { get; }

    public IReadOnlyList<string> SecretPrefixes { get; }

    public IReadOnlyList<string> CheckedPrefixes { get; }

    /// <summary>Whether the cluster is known to have the feature level from which the options affect writes.</summary>
    public bool IsActive => Activated.IsCompleted;

    public Task Activated => _activated.Task;

    /// <summary>Activates the options if the feature level allows it.</summary>
    public void Observe(int? level)
    {
        if (level >= FeatureLevels.ConfiguredSecrets)
            _activated.TrySetResult();
    }

    /// <summary>Takes the level and the recorded key from the response to <see cref="InspectSecrets"/>.</summary>
    public void Observe(QueryAnswer response)
    {
        if (response.SecretPrefixes is { KeyId: not 0 and var recorded })
            RecordedKeyId = recorded;
        Observe(response.FeatureLevel);
    }
}
