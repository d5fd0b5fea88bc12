namespace Coordinator.Contracts.Settings;

/// <summary>Identifies the keys that store the override of a feature flag.</summary>
internal static class FeatureFlagOverrideFormat
{
    public const string ContentType = "application/vnd.coordinator.flag-override+json";

    /// <summary>The feature level from which a rollback neither changes nor restores these keys.</summary>
    public const int KeptFromLevel = 16;
}
