using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Client.Configuration;
using Coordinator.Client.Connection;
using Coordinator.Client.Partitions;
using Coordinator.Client.Telemetry;
using Coordinator.Configuration.Provider.Flags;
using Coordinator.Configuration.Provider.InvalidValues;
using Coordinator.Configuration.Provider.Rollouts;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Binding;
using Coordinator.Settings.Flags;
using Coordinator.Settings.Rollouts;
using Coordinator.Settings.Values;
using Coordinator.Transport.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using DurationFormat = Coordinator.Contracts.DurationFormat;
using ExponentialBackoff = Coordinator.Contracts.ExponentialBackoff;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// A configuration provider for the Coordinator settings under a key prefix. The application always sees one complete
/// revision, and it keeps its settings if the cluster becomes unavailable.
/// </summary>
internal sealed class CoordinatorConfigurationProvider : ConfigurationProvider, IStoredSettingsProvider, IRolloutTarget, IDisposable
{
    /// <summary>The maximum time for which consecutive changes are batched before the application sees them.</summary>
    private static readonly TimeSpan MaxBatchDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>The minimum timeout for reading from a copy of the state in memory, which has no outages.</summary>
    private static readonly TimeSpan MinStoredCopyTimeout = TimeSpan.FromMinutes(5);

    private readonly string _prefix;
    private readonly CoordinatorConfigurationOptions _options;
    private readonly StartupWaitBudget _timeout;
    private readonly string _endpoints;

    private readonly InApplicationClusterAccessor? _own;
    private readonly CoordinatorClientOptions _clientOptions;
    private readonly CoordinatorClient _client;
    private readonly DeferredLoggerFactory _loggers;
    private readonly ILogger _log;
    private readonly HostBuildObserver _host;
    private readonly SettingsByKeyIndex _table;
    private readonly SettingsCacheFile? _copy;
    private readonly SettingsChangeNotifier _application;
    private readonly InstanceRolloutDriver _rollouts;
    private readonly InstanceExitReporter _exit;
    private readonly ScopedSettingsView _view;
    private readonly AcceptedSettings _accepted;
    private readonly FlagOverridePublisher _published;
    private readonly CancellationTokenSource _stopping = new();

    // This lock is held while _table is changed or merged into the published settings.
    private readonly SemaphoreSlim _turn = new(1);
    private long _revision;

    // The cluster that the settings came from. Empty if none were loaded yet or the cluster did not report its id.
    private string _clusterId = "";
    private Task? _following;

    /// <summary>Creates the provider.</summary>
    /// <param name="own">
    /// The cluster that is hosted inside this application, or null if the client connects to external servers.
    /// </param>
    public CoordinatorConfigurationProvider(
        string prefix, CoordinatorConfigurationOptions options, CoordinatorClientOptions client, StartupWaitBudget timeout,
        InApplicationClusterAccessor? own, SettingsCacheFile? copy, EarlierSources earlier)
    {
        _own = own;
        _prefix = prefix;
        _options = options;
        _timeout = timeout;
        _loggers = new DeferredLoggerFactory(options.LoggerFactory ?? client.LoggerFactory);
        _log = _loggers.CreateLogger(ConfigurationProviderLogMessages.Category);
        client.LoggerFactory ??= _loggers;
        _endpoints = own is not null ? own.Name : client.Endpoints.Count > 0 ? string.Join(", ", client.Endpoints) : CoordinatorClientOptions.DefaultEndpoint;
        _clientOptions = client;
        _client = new CoordinatorClient(client);
        _table = new SettingsByKeyIndex(prefix, _log);
        _copy = copy;
        _rollouts = new InstanceRolloutDriver(_client.Configuration, prefix, client.Labels, this, _log);
        _application = new SettingsChangeNotifier(Notify, _rollouts.FindSecrets, _log);
        _exit = new InstanceExitReporter(_rollouts, own, () => new CoordinatorClient(client));
        Data = new MergedSettings();
        _published = new FlagOverridePublisher(
            this, earlier, settings => Data = settings, OnReload, _rollouts.ConfigurationChanged, _rollouts.FlagReadFailures);
        _view = new ScopedSettingsView(() => (MergedSettings)Data);
        _accepted = new AcceptedSettings(prefix, _view, _log, _published.Publish, _application.ReportAsync, OpenHistoryAsync);
        _host = new HostBuildObserver(this, AddServices, Use, e => ConfigurationProviderLogMessages.ReleasesNotRead(_log, prefix, e.Message));
    }

    /// <summary>The <see cref="DefaultSettingsTransport"/> that this provider owns, if any.</summary>
    public IDisposable? Transport { get; init; }

    /// <summary>Whether the provider exists early enough to add its services to a host that is being built.</summary>
    public bool JoinsHostBuild { get; init; } = true;

    public string Prefix => _prefix;

    public ScopedSettingsView View => _view;

    public AcceptedSettings Accepted => _accepted;

    /// <summary>The settings that the application currently sees.</summary>
    public MergedSettings Current => (MergedSettings)Data;

    /// <summary>The revision up to which all changes have been applied.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    public IEnumerable<string> Secrets => ((MergedSettings)Data).Secrets.Value.Concat(_table.FormerSecrets).Concat(_accepted.OtherSecrets);

    public IEnumerable<string> RejectedKeys => _accepted.RejectedKeys;

    public IEnumerable<string> FindKeysWithValue(string value)
    {
        MergedSettings settings = Current;
        return _view.IsValidating ? [] : settings.Where(setting => setting.Value == value).Select(setting => settings.FindKey(setting.Key)).OfType<string>();
    }

    /// <summary>
    /// Waits for the initial settings. Later calls do nothing, because the settings are kept up to date.
    /// </summary>
    public override void Load()
    {
        if (_following is not null)
            return;
        try
        {
            // Run on the thread pool, because blocking this thread's synchronization context could deadlock.
            long revision = Task.Run(StartAsync).GetAwaiter().GetResult();
            if (!JoinsHostBuild)
                Task.Run(() => StartupLogLevelRecovery.RunAsync(_accepted)).GetAwaiter().GetResult();

            _rollouts.Applied(Revision, affectsFlags: false);
            _published.Follow();
            _following = Task.Run(() => Task.WhenAll(
                FollowAsync(_own is { HasSeveralPeers: true } ? 0 : revision), FollowRolloutsAsync(), _accepted.RetryAsync(_stopping.Token)));
            _exit.Watch();
            if (_own is null && revision > 0)
                _rollouts.WaitUntilKnown();
        }
        catch
        {
            // Dispose of the provider here. When loading fails, the configuration is never built, so nothing else will
            // dispose of it.
            Dispose();
            throw;
        }
    }

    /// <summary>
    /// Looks up a setting. If this provider replaces a whole value, such as a list, it also hides any child settings
    /// that earlier configuration sources define for that value.
    /// </summary>
    public override bool TryGet(string key, out string? value) => _view.TryGet(key, out value);

    public override void Set(string key, string? value) => _published.Set(key, value);

    /// <inheritdoc cref="TryGet"/>
    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) => _view.ChildKeys(earlierKeys, parentPath);

    public void Dispose()
    {
        _host.Dispose();
        _published.Dispose();
        if (_following is not null && !_stopping.IsCancellationRequested)
            _exit.End();
        _stopping.Cancel();
        _client.Dispose();
        Transport?.Dispose();
        // The token source is not disposed, because background tasks may still use it.
    }

    public override string ToString() => $"Coordinator: \"{_prefix}\" at {_endpoints}";

    /// <summary>Loads the initial settings.</summary>
    /// <returns>Their revision, or 0 if they still have to be read from the cluster.</returns>
    private async Task<long> StartAsync()
    {
        RequestTracing.Suppress();
        (ConfigSnapshot? copy, IReadOnlyList<ConfigEntry> copiedRollouts, string noCopy) = ReadCopy();
        ConfigSnapshot formerRollouts = new(copy?.Revision ?? 0, copiedRollouts);
        TimeSpan timeout = _timeout.Left(_endpoints, copy is null ? _options.StartTimeout : _options.StartTimeoutWithCopy);
        long began = Stopwatch.GetTimestamp();
        try
        {
            Func<IMessageChannel>? openStored = null;
            if (_own is not null && !InApplicationClusterAccessor.IsReplaced(_clientOptions))
            {
                openStored = await _own.ReadStored(timeout).ConfigureAwait(false);
                (timeout, began) = (timeout > MinStoredCopyTimeout ? timeout : MinStoredCopyTimeout, Stopwatch.GetTimestamp());
            }
            using CoordinatorClient starting = CreateStartupClient(timeout, openStored);
            (ConfigSnapshot snapshot, Exception? unconfirmed) = await StartupSettingsReader
                .ReadAsync(starting.Configuration, _prefix, timeout, _stopping.Token).ConfigureAwait(false);
            _timeout.Renew(_endpoints);
            // Prefer the locally cached settings if they are newer. A server without a quorum may have returned stale
            // settings.
            if (unconfirmed is not null && copy?.Revision > snapshot.Revision)
            {
                _rollouts.Start(formerRollouts);
                StartWithoutService(unconfirmed, copy, noCopy);
                return 0;
            }
            // A different cluster responded and lacks some settings, so start from the locally cached settings. The
            // background read that follows immediately logs a warning.
            if (copy is not null && _own is not { IsResettable: true } && ClusterReplacementDetector.CountMissing(copy.ClusterId, copy.Entries, snapshot) > 0)
            {
                _rollouts.Start(formerRollouts);
                Use(copy);
                return 0;
            }
            ReadConsistency consistency = unconfirmed is null ? ReadConsistency.Linearizable : ReadConsistency.Serializable;
            await _rollouts.StartAsync(starting.Configuration, formerRollouts, consistency, timeout - Stopwatch.GetElapsedTime(began), _stopping.Token)
                .ConfigureAwait(false);
            // Load the locally cached settings first, so that a cached value stays in use if the current value of that
            // key is invalid.
            if (copy is not null)
                Use(copy);
            bool isWhole = await TakeAsync(starting.Configuration, snapshot, timeout - Stopwatch.GetElapsedTime(began)).ConfigureAwait(false);
            await PublishAsync(snapshot.Revision).ConfigureAwait(false);
            if (snapshot.Entries.Count == 0)
                await LogNearbyPrefixesAsync(starting.Configuration).ConfigureAwait(false);
            return isWhole ? snapshot.Revision : 0;
        }
        catch (Exception e) when (e is CoordinatorException or TimeoutException)
        {
            _timeout.RecordFailedWait(_endpoints, Stopwatch.GetElapsedTime(began));
            _rollouts.Start(formerRollouts);
            StartWithoutService(e, copy, noCopy);
            return 0;
        }
    }

    /// <summary>
    /// Creates a separate client with a shorter request timeout, so that one unavailable server does not use up the
    /// whole startup timeout.
    /// </summary>
    private CoordinatorClient CreateStartupClient(TimeSpan timeout, Func<IMessageChannel>? openStored)
    {
        _clientOptions.RequestTimeout = StartupSettingsReader.RequestTimeout(timeout);
        if (openStored is null)
            return new CoordinatorClient(_clientOptions);
        InApplicationClusterAccessor.Connect(_clientOptions, _ => Task.FromResult(openStored()));
        CoordinatorClient client = new(_clientOptions);
        // The options outlive the startup, and must not keep the copy of the state in memory.
        _own!.Connect(_clientOptions);
        return client;
    }

    private async Task<CoordinatorClient> OpenHistoryAsync(TimeSpan timeout) => CreateStartupClient(
        timeout, _own is null || InApplicationClusterAccessor.IsReplaced(_clientOptions) ? null : await _own.ReadStored(timeout).ConfigureAwait(false));

    /// <summary>Reads the file of locally cached settings.</summary>
    /// <returns>
    /// The cached settings and rollouts. If a cache file is configured but unusable, the reason is returned instead.
    /// </returns>
    private (ConfigSnapshot? Copy, IReadOnlyList<ConfigEntry> Releases, string NoCopy) ReadCopy()
    {
        try
        {
            return _copy?.Read() is var (settings, rollouts) ? (settings, rollouts, "") : (null, [], "");
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return (null, [], $" The local copy cannot be used either. {e.Message}");
        }
    }

    private void StartWithoutService(Exception reason, ConfigSnapshot? copy, string noCopy)
    {
        if (copy is not null)
        {
            Use(copy);
            ConfigurationProviderLogMessages.StartedFromCopy(_log, _prefix, copy.Revision, _copy!.Location, reason.Message);
            return;
        }
        if (!_options.Optional)
        {
            _timeout.Renew(_endpoints);

            // A longer wait or a start without settings does not repair a value that cannot be decrypted.
            if (reason is CoordinatorException { Code: ErrorCodes.Internal })
                throw new InvalidOperationException($"The settings under \"{_prefix}\" could not be read from {_endpoints}. {reason.Message}{noCopy}", reason);

            string hint = _clientOptions.Endpoints.Count > 0 ? ""
                : "That is the default endpoint. If this application hosts Coordinator, add this source after AddCoordinator(\"connection name\") "
                + "or the silo's UseCoordinator(\"connection name\"). In an Orleans client, add it after builder.UseOrleansClient. ";
            throw new InvalidOperationException(
                $"The settings under \"{_prefix}\" could not be read from {_endpoints} within {DurationFormat.Of(_options.StartTimeout)}. {hint}"
                + $"{reason.Message}{noCopy} To start the application without them, set {nameof(CoordinatorConfigurationOptions.Optional)} to true.",
                reason);
        }
        ConfigurationProviderLogMessages.StartedWithout(_log, _prefix, reason.Message + noCopy);
    }

    private void Notify()
    {
        foreach (ApplicationHostMonitor host in _rollouts.Hosts.All)
            host.Hook?.ForgetInvalidOptions();
        OnReload();
    }

    private void AddServices(IServiceCollection services)
    {
        HostIntegrationServices.AddTo(services, _view, _rollouts.HasLabels ? _rollouts : null, this).Guard.Add(_accepted);
        if (_own is { NeedsHostServices: false })
            HostDisposalObserver.AddTo(services, _exit.OnHostDisposing);
    }

    private void Use(IHost host)
    {
        if (_options.LoggerFactory is null && host.Services.GetService(typeof(ILoggerFactory)) is ILoggerFactory loggers)
            _loggers.Use(loggers);
        ApplicationHostMonitor built = new(host, HostIntegrationServices.AllIn(host).FirstOrDefault(hook => hook.View == _view));
        _exit.Watch(built);
        if (built.Configuration is IConfigurationRoot root)
            _published.Follow(root, built.Flags?.Layout);
        built.Hook?.Guard.HostBuilt(host.Services, built.Hook);
        _rollouts.HostBuilt(built, _stopping.Token);
    }

    private void Use(ConfigSnapshot copy)
    {
        _clusterId = copy.ClusterId;
        _table.Replace(copy.Entries);
        _revision = copy.Revision;
        StoredSettings cached = Describe(copy.Revision, keep: null);
        _accepted.Accept(cached, _accepted.Cached = cached.Settings);
    }

    private async Task FollowRolloutsAsync()
    {
        RequestTracing.Suppress();
        await WhenServedAsync().ConfigureAwait(false);
        await _rollouts.RunAsync(_stopping.Token).ConfigureAwait(false);
    }

    private Task WhenServedAsync() => _own is null ? Task.CompletedTask : SuppressedAsync(_own.Running.WaitAsync(_stopping.Token));

    private static async Task SuppressedAsync(Task task) => await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task FollowAsync(long revision)
    {
        RequestTracing.Suppress();
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));
        await WhenServedAsync().ConfigureAwait(false);
        while (!_stopping.IsCancellationRequested)
        {
            Exception? failure = null;
            try
            {
                if (revision == 0)
                    revision = await ReloadSettingsAsync().ConfigureAwait(false);
                if (revision > 0)
                {
                    await foreach (long taken in FollowFromAsync(revision + 1).ConfigureAwait(false))
                    {
                        revision = taken;
                        backoff.Reset();
                    }
                }
            }
            catch (Exception) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (RevisionCompactedException e)
            {
                // The watch cannot resume, because the history has been compacted past this revision or the cluster has
                // changed. Reload all settings.
                ConfigurationProviderLogMessages.Interrupted(_log, _prefix, e.Message);
                revision = 0;
                continue;
            }
            // Catch every exception, because a long-running application must never stop receiving settings.
            catch (Exception e)
            {
                ConfigurationProviderLogMessages.Interrupted(_log, _prefix, e.Message);
                (revision, failure) = (0, e);
            }
            await Task.Delay(backoff.NextDelayAfter(failure), CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Watches for changes from the given revision, applies them and yields each resulting revision. Changes that have
    /// already arrived are applied as one batch.
    /// </summary>
    private async IAsyncEnumerable<long> FollowFromAsync(long next)
    {
        IAsyncEnumerator<ConfigUpdate> updates = _client.Configuration
            .WatchPrefixAsync(_prefix, new WatchOptions { FromRevision = next }, _stopping.Token).GetAsyncEnumerator();
        await using ConfiguredAsyncDisposable ending = updates.ConfigureAwait(false);
        Task<bool> coming = updates.MoveNextAsync().AsTask();
        while (await coming.ConfigureAwait(false))
        {
            long began = Stopwatch.GetTimestamp();
            long revision;
            bool isChanged = false, affectsFlags = false;
            await _turn.WaitAsync().ConfigureAwait(false);
            try
            {
                var before = (MergedSettings)Data;
                do
                {
                    revision = updates.Current.Revision;
                    isChanged |= Take(updates.Current);
                    affectsFlags |= updates.Current.Changes.Any(change => AffectsFlags(change.Key));
                    coming = updates.MoveNextAsync().AsTask();
                }
                while (coming is { IsCompletedSuccessfully: true, Result: true } && Stopwatch.GetElapsedTime(began) < MaxBatchDelay);
                await RenewAsync(Math.Max(revision, _revision)).ConfigureAwait(false);
                isChanged = isChanged || !before.IsSame((MergedSettings)Data);
            }
            finally
            {
                _turn.Release();
            }
            _rollouts.Changed();
            if (isChanged)
                await _application.ReportAsync().ConfigureAwait(false);
            _rollouts.Applied(revision, affectsFlags);
            yield return revision;
        }
    }

    private static bool AffectsFlags(string key) => FeatureFlagInventory.PrefixOf(key) is not null
        || SettingPath.PrefixBefore(key, FeatureFlagOverride.Folder) is not null;

    /// <summary>Reloads all settings.</summary>
    /// <returns>Their revision, or 0 if they cannot be used yet.</returns>
    private async Task<long> ReloadSettingsAsync()
    {
        long before = Revision;
        ConfigSnapshot snapshot =
            await _client.Configuration.SnapshotAsync(_prefix, cancellationToken: _stopping.Token).ConfigureAwait(false);
        if (IsFromOtherCluster(snapshot))
            return 0;
        bool isChanged;
        await _turn.WaitAsync(_stopping.Token).ConfigureAwait(false);
        try
        {
            // Discard this snapshot if a newer revision was loaded in the meantime, which happens when a rollout is
            // processed.
            if (_revision != before && _revision > snapshot.Revision)
                return snapshot.Revision;
            await TakeAsync(_client.Configuration, snapshot, _options.StartTimeout).ConfigureAwait(false);
            isChanged = _table.IsChanged || _rollouts.IsAhead(_revision, isForOthersToo: false);
            if (isChanged)
                await RenewAsync(snapshot.Revision).ConfigureAwait(false);
            else
                Interlocked.Exchange(ref _revision, snapshot.Revision);
        }
        finally
        {
            _turn.Release();
        }
        _rollouts.Changed();
        if (isChanged)
            await _application.ReportAsync().ConfigureAwait(false);
        _rollouts.Applied(snapshot.Revision, affectsFlags: false);
        return snapshot.Revision;
    }

    /// <summary>
    /// Returns true, and logs the reason, if the snapshot is from a different cluster and the application must keep its
    /// current settings.
    /// </summary>
    private bool IsFromOtherCluster(ConfigSnapshot snapshot)
    {
        int missing = ClusterReplacementDetector.CountMissing(_clusterId, _table.Entries, snapshot);
        if (missing == 0 || _own is { IsResettable: true })
            return false;
        string restart = _copy?.Location is { } copy ? $"delete {copy} and restart the application" : "restart the application";
        ConfigurationProviderLogMessages.AnotherCluster(_log, snapshot.ClusterId, _endpoints, missing, _prefix,
            $"If this is the correct cluster, import the settings into it, or {restart}. Otherwise, restart the previous cluster ({_clusterId}).");
        return true;
    }

    /// <summary>
    /// Loads a snapshot into the settings table. For keys with invalid values, it also reads their previous values from
    /// the cluster.
    /// </summary>
    /// <param name="timeout">The timeout for reading the previous values.</param>
    /// <returns>False if the previous values could not be read in time.</returns>
    private async Task<bool> TakeAsync(CoordinatorConfiguration configuration, ConfigSnapshot snapshot, TimeSpan timeout)
    {
        _table.Replace(snapshot.Entries);
        bool isWhole = _table.Broken.Count == 0
            || await StartupSettingsReader.ReadFormerAsync(configuration, _table, timeout, _stopping.Token).ConfigureAwait(false);
        _clusterId = snapshot.ClusterId;
        ConfigurationProviderLogMessages.Read(_log, snapshot.Entries.Count, _prefix, snapshot.Revision);
        return isWhole;
    }

    private async Task LogNearbyPrefixesAsync(CoordinatorConfiguration configuration) => ConfigurationProviderLogMessages.NothingFound(
        _log, _prefix, _endpoints, await KeyPrefixSuggester.DescribeAsync(configuration, _prefix, _stopping.Token).ConfigureAwait(false));

    /// <returns>Whether the update contains more than the keys of partitioned services.</returns>
    private bool Take(ConfigUpdate update)
    {
        // Skip changes that were already loaded by a read outside the watch.
        foreach (ConfigChange change in update.Revision > _revision ? update.Changes : [])
        {
            if (change.Entry is { } entry)
                _table.Put(entry);
            else
                _table.Remove(change.Key);
        }
        if (update.Changes.Count > 0 && update.Changes.All(change => PartitionedServiceKeyNames.IsRecord(change.Key)))
            return false;
        ConfigurationProviderLogMessages.Changed(_log, update.Revision, _prefix, string.Join(", ", update.Changes.Select(change => change.Key)));
        return true;
    }

    private async Task RenewAsync(long revision)
    {
        if (_rollouts.IsAhead(revision, isForOthersToo: _copy is not null))
            revision = await CatchUpAsync(revision).ConfigureAwait(false);
        await _rollouts.CatchUpAsync(revision, _stopping.Token).ConfigureAwait(false);
        await PublishAsync(revision).ConfigureAwait(false);
    }

    /// <summary>
    /// Reloads the settings, because a rollout is based on a later revision than the one that is loaded. If the
    /// settings cannot be read, the rollout does not take effect yet.
    /// </summary>
    /// <returns>The revision that is loaded afterward.</returns>
    private async Task<long> CatchUpAsync(long revision)
    {
        try
        {
            ConfigSnapshot snapshot = await _client.Configuration.SnapshotAsync(_prefix, cancellationToken: _stopping.Token).ConfigureAwait(false);
            if (((IRolloutTarget)this).IsFromOtherCluster(snapshot) || snapshot.Revision <= revision)
                return revision;
            revision = snapshot.Revision;
            await TakeAsync(_client.Configuration, snapshot, _options.StartTimeout).ConfigureAwait(false);
        }
        // Catch every exception, because the changes received so far must still be applied.
        catch (Exception e)
        {
            if (!_stopping.IsCancellationRequested)
                ConfigurationProviderLogMessages.ReleasesNotRead(_log, _prefix, e.Message);
        }
        return revision;
    }

    /// <summary>Publishes the settings that pass the application's validation.</summary>
    private async Task PublishAsync(long revision)
    {
        (string clusterId, IReadOnlyList<ConfigEntry> rollouts) = (_clusterId, _rollouts.EntriesAt(revision));
        await _accepted.OfferAsync(Describe(revision, entries => Keep(clusterId, revision, entries, rollouts))).ConfigureAwait(false);
        Interlocked.Exchange(ref _revision, revision);
    }

    private StoredSettings Describe(long revision, Action<IEnumerable<ConfigEntry>>? keep) =>
        new(new CandidateSettings(_table.Copy(), _table.Merge()), revision, _rollouts.ChangesAt(revision), _table.OutdatedKeys, keep);

    bool IRolloutTarget.IsFromOtherCluster(ConfigSnapshot snapshot) =>
        _clusterId.Length > 0 && snapshot.ClusterId.Length > 0 && snapshot.ClusterId != _clusterId;

    string IRolloutTarget.ClusterId => _clusterId;

    Task<IEnumerable<RolloutSettingChange>> IRolloutTarget.ReadDraftAsync(string id, CancellationToken stopping) => _rollouts.ReadDraftAsync(id, stopping);

    async Task<ConfigurationSourcePreview> IRolloutTarget.PreviewAsync(IReadOnlyList<RolloutSettingChange> changes, bool reload, CancellationToken stopping)
    {
        ConfigSnapshot? latest = reload ? await _client.Configuration.SnapshotAsync(_prefix, cancellationToken: stopping).ConfigureAwait(false) : null;
        await _turn.WaitAsync(stopping).ConfigureAwait(false);
        try
        {
            SettingsByKeyIndex table = _table;
            if (latest is not null)
            {
                // Start with the current entries, which replace unreadable values.
                table = _table.Copy();
                table.Replace(latest.Entries);
            }
            return new ConfigurationSourcePreview(_prefix, _view, table, _rollouts.ChangesAt(_revision), changes);
        }
        finally
        {
            _turn.Release();
        }
    }

    async Task IRolloutTarget.RenewAsync()
    {
        bool isSame;
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            var before = (MergedSettings)Data;
            await RenewAsync(_revision).ConfigureAwait(false);
            isSame = before.IsSame((MergedSettings)Data);
        }
        finally
        {
            _turn.Release();
        }
        if (!isSame)
            await _application.ReportAsync().ConfigureAwait(false);
    }

    private void Keep(string clusterId, long revision, IEnumerable<ConfigEntry> entries, IReadOnlyList<ConfigEntry> rollouts)
    {
        try
        {
            _copy?.Write(clusterId, revision, entries, rollouts);
        }
        catch (IOException e)
        {
            ConfigurationProviderLogMessages.CopyNotWritten(_log, e.Message);
        }
    }
}
