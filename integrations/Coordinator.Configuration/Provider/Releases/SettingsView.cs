namespace Coordinator.Configuration.Provider;

/// <summary>
/// A temporary set of settings that replaces the application's settings within one call, so that a proposed rollout can
/// be validated. It has no effect after <see cref="End"/> is called.
/// </summary>
internal sealed class SettingsView(MergedSettings settings)
{
    private volatile MergedSettings? _settings = settings;

    /// <summary>
    /// The settings, or null after the view has ended. Work that outlives the view sees the application's real
    /// settings.
    /// </summary>
    public MergedSettings? Settings => _settings;

    public void End() => _settings = null;

    public static IEnumerable<string> ChildKeys(MergedSettings settings, IEnumerable<string> earlierKeys, string? parentPath) =>
        new Keys(settings).GetChildKeys(settings.IsWhole(parentPath) ? [] : earlierKeys, parentPath);

    /// <summary>Reuses .NET's implementation for listing and sorting child keys.</summary>
    private sealed class Keys : ConfigurationProvider
    {
        public Keys(MergedSettings settings) => Data = settings;
    }
}
