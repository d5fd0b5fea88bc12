using Coordinator.Configuration.Provider.Flags;
using Coordinator.Contracts;
using Coordinator.Settings.Flags;
using Coordinator.Settings.Values;
using Microsoft.Extensions.Primitives;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>
/// Reports the state of a host's feature flags, and the IDs that its other sources, such as appsettings.json, define in
/// feature_management. Tools need both to show what a write really did. This class is thread-safe.
/// </summary>
internal sealed class FeatureFlagReporter(IRolloutTarget own, FlagReadFailureLogger failures)
{
    /// <summary>How long a report waits for a custom provider of definitions.</summary>
    private static readonly TimeSpan ProviderTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private (ApplicationHostMonitor Host, IChangeToken Token, ReportInstance Flags)? _known;
    private FeatureFlagReport? _reported;
    private FeatureFlagOverride[] _reportedOverrides = [];
    private long _revision;
    private Task<FeatureFlagReport>? _verifying;

    /// <summary>Records that the application has been notified of all changes up to a revision.</summary>
    public void Applied(long revision) => Interlocked.Exchange(ref _revision, revision);

    /// <summary>Returns whether the settings or overrides of the flags have changed since the last report.</summary>
    public bool HasChanged(ApplicationHostMonitor? host)
    {
        lock (_gate)
            return Read(host)?.Flags is { } flags && (!flags.Equals(_reported) || !OverridesIn(host).SequenceEqual(_reportedOverrides));
    }

    public void AddTo(ReportInstance report, ApplicationHostMonitor? host)
    {
        // Read the revision first, so that the states are at least as new as the revision.
        long revision = Interlocked.Read(ref _revision);
        lock (_gate)
        {
            if (Read(host) is not { } flags)
                return;
            (_reported, _reportedOverrides) = (flags.Flags, OverridesIn(host));
            report.MergeFrom(flags);
        }

        // The application's code must not run under the lock, which its change notifications need.
        if (report.Flags is { } described && host is { Flags: { } application, Configuration: IConfigurationRoot root })
            report.Flags = Verify(described, application, root);
        report.Flags?.Revision = revision;
    }

    /// <summary>Returns the states that the application reports, or null if they are unknown.</summary>
    private FeatureFlagReport? Verify(FeatureFlagReport described, ApplicationFeatureFlags application, IConfigurationRoot root)
    {
        // Reports are sent one at a time. An unresponsive provider gets no further requests.
        if (_verifying is { IsCompleted: false })
            return null;
        try
        {
            LayeredSettings settings = LayeredSettings.Of(root);
            _verifying = new FeatureFlagReportVerifier(application, settings, IndexIn(settings)).VerifyAsync(described);
            return _verifying.WaitAsync(ProviderTimeout).GetAwaiter().GetResult();
        }
        // The host has stopped.
        catch (ObjectDisposedException)
        {
            return null;
        }
        // A failing provider must not prevent the report.
        catch (Exception e)
        {
            failures.Log(e);
            return null;
        }
    }

    private int IndexIn(LayeredSettings settings) => settings.Layers.ToList().FindIndex(layer => ReferenceEquals(layer.Provider, own));

    /// <summary>
    /// Returns the fields about flags. They are computed again only after the configuration has changed.
    /// </summary>
    private ReportInstance? Read(ApplicationHostMonitor? host)
    {
        if (host?.Configuration is not IConfigurationRoot root)
            return null;
        if (_known is not { Token.HasChanged: false } known || known.Host != host)
            _known = known = (host, root.GetReloadToken(), Describe(root, host));
        return known.Flags;
    }

    private ReportInstance Describe(IConfigurationRoot root, ApplicationHostMonitor host)
    {
        try
        {
            LayeredSettings settings = LayeredSettings.Of(root);
            int index = IndexIn(settings);
            string[] ids = [.. settings.Layers.Where((_, i) => i != index).SelectMany(IdsOf).Distinct()];

            LayeredSettings read = host.Flags is { AppliesOverrides: true } ? settings.WithoutOverrides() : settings;
            FeatureFlagStateReader reader = new(read, index, host.Flags?.Layout ?? FeatureFlagLayout.Default);

            // A configuration that has replaced this provider no longer follows its revision.
            ReportInstance flags = new() { Flags = index < 0 ? null : reader.Read() };
            flags.FeatureFlags.AddRange(ids.Where(id => ResourceName.LabelProblem(id) is null).Take(ClusterRules.MaxReportedFlags));
            flags.ListsFeatureFlags = flags.FeatureFlags.Count == ids.Length;
            return flags;
        }
        // A source that cannot list its settings must not prevent the report, which then marks the flags as unknown.
        catch (Exception e)
        {
            failures.Log(e);
            return new ReportInstance();
        }
    }

    private static FeatureFlagOverride[] OverridesIn(ApplicationHostMonitor? host) => host?.Configuration is IConfigurationRoot root
        ? [.. LayeredSettings.Of(root).WithoutOverrides().Layers.SelectMany(layer => layer.Stored?.Overrides ?? [])]
        : [];

    private static IEnumerable<string> IdsOf(LayeredSettings.Layer layer) => layer.ChildNames([], FeatureFlagList.Path).Distinct()
        .Select(name => layer.TryGet($"{FeatureFlagList.Path}:{name}:{FeatureFlagList.Id}", out string? id) ? id : null).OfType<string>();
}
