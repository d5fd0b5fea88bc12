using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Client.Releases;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using ExponentialBackoff = Coordinator.Contracts.ExponentialBackoff;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// The settings below a prefix. Invariant: what an application reads is one revision, whole; once it has settings it keeps
/// them, whatever becomes of the service.
/// </summary>
internal sealed class CoordinatorConfigurationProvider : ConfigurationProvider, ISettingsOnTrial, IDisposable
{
    /// <summary>So long at most are changes that come one upon the other gathered before the application has them.</summary>
    private static readonly TimeSpan GatheringMax = TimeSpan.FromMilliseconds(200);

    private readonly string _prefix;
    private readonly CoordinatorConfigurationOptions _options;
    private readonly StartPatience _patience;
    private readonly string _endpoints;

    private readonly OwnService? _own;
    private readonly CoordinatorClientOptions _clientOptions;
    private readonly CoordinatorClient _client;
    private readonly ApplicationLog _loggers;
    private readonly ILogger _log;
    private readonly HostObserver _host;
    private readonly SettingsTable _table;
    private readonly SettingsCopy? _copy;
    private readonly ChangeNotifier _application;
    private readonly ReleaseFollower _releases;
    private readonly CancellationTokenSource _stopping = new();

    // Of whoever changes the table or makes settings of it.
    private readonly SemaphoreSlim _turn = new(1);

    // What somebody sees in the place of the settings, who looks what others would do.
    private readonly AsyncLocal<SettingsView?> _view = new();
    private volatile int _views;
    private long _revision;

    // Whose settings these are; empty: nobody's yet, or of one that has not said which it is.
    private string _clusterId = "";
    private Task? _following;

    /// <param name="own">The cluster that the client leads to, if the application is a part of it.</param>
    public CoordinatorConfigurationProvider(
        string prefix, CoordinatorConfigurationOptions options, CoordinatorClientOptions client, StartPatience patience, OwnService? own = null)
    {
        _own = own;
        _prefix = prefix;
        _options = options;
        _patience = patience;
        _loggers = new ApplicationLog(options.LoggerFactory ?? client.LoggerFactory);
        _log = _loggers.CreateLogger(SettingsLog.Category);
        client.LoggerFactory ??= _loggers;
        _endpoints = own is not null ? own.Name : client.Endpoints.Count > 0 ? string.Join(", ", client.Endpoints) : CoordinatorClientOptions.DefaultEndpoint;
        _clientOptions = client;
        _client = new CoordinatorClient(client);
        _table = new SettingsTable(prefix, _log);
        _copy = options.CopyFile is null ? null : new SettingsCopy(options.CopyFile, prefix);
        _application = new ChangeNotifier(OnReload, _log);
        _releases = new ReleaseFollower(_client.Configuration, prefix, client.Labels, this, _log);
        Data = new MergedSettings();
        _host = new HostObserver(this, _releases.Prepare, Use, e => SettingsLog.ReleasesNotRead(_log, prefix, e.Message));
    }

    /// <summary>All changes up to there are taken over.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>Those that whoever asks is to see.</summary>
    private MergedSettings Settings => (_views > 0 ? _view.Value?.Settings : null) ?? (MergedSettings)Data;

    /// <summary>Waits for the settings the first time. Later on they are what they are now already.</summary>
    public override void Load()
    {
        if (_following is not null)
            return;
        try
        {
            // Not on this thread, which may have a context that it blocks.
            long revision = Task.Run(StartAsync).GetAwaiter().GetResult();
            _following = Task.Run(() => Task.WhenAll(FollowAsync(revision), FollowReleasesAsync()));
            if (_own is null && revision > 0)
                _releases.WaitUntilKnown();
        }
        catch
        {
            // Nobody else will: the configuration is never made.
            Dispose();
            throw;
        }
    }

    /// <summary>A part of what this source has whole is none of the sources before it.</summary>
    public override bool TryGet(string key, out string? value)
    {
        MergedSettings settings = Settings;
        return settings.TryGetValue(key, out value) || settings.IsWhole(SettingPath.ParentOf(key));
    }

    /// <inheritdoc cref="TryGet"/>
    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        SettingsView.ChildKeys(Settings, earlierKeys, parentPath);

    public void Dispose()
    {
        _host.Dispose();
        // A cluster that the application is a part of stops with it.
        if (_own is null && _following is not null && !_stopping.IsCancellationRequested)
            _releases.End();
        _stopping.Cancel();
        _client.Dispose();
        // The token source is left to those who still look at it.
    }

    public override string ToString() => $"Coordinator: \"{_prefix}\" at {_endpoints}";

    /// <returns>The revision that the settings are of; 0: they have yet to be read.</returns>
    private async Task<long> StartAsync()
    {
        (ConfigSnapshot? copy, IReadOnlyList<ConfigEntry> copiedReleases, string noCopy) = ReadCopy();
        ConfigSnapshot formerReleases = new(copy?.Revision ?? 0, copiedReleases);
        TimeSpan patience = _patience.Left(_endpoints, copy is null ? _options.StartTimeout : _options.StartTimeoutWithCopy);
        long began = Stopwatch.GetTimestamp();
        // A client of its own: a start that can't wait for long has little time for each request, and for a silo that is off.
        _clientOptions.RequestTimeout = SettingsReader.RequestTimeout(patience);
        if (_own is not null)
            OwnService.Connect(_clientOptions, _own.OpenStored);
        using CoordinatorClient starting = new(_clientOptions);
        try
        {
            (ConfigSnapshot snapshot, Exception? unconfirmed) = await SettingsReader
                .ReadAsync(starting.Configuration, _prefix, patience, _stopping.Token).ConfigureAwait(false);
            _patience.Renew(_endpoints);
            // A silo that is cut off may know less than this application did.
            if (unconfirmed is not null && copy?.Revision > snapshot.Revision)
            {
                _releases.Start(formerReleases);
                StartWithoutService(unconfirmed, copy, noCopy);
                return 0;
            }
            // Another cluster answers. That is said when the settings are read again, which is at once.
            if (copy is not null && AnotherCluster.Lacks(copy.ClusterId, copy.Entries, snapshot) > 0)
            {
                _releases.Start(formerReleases);
                Use(copy);
                return 0;
            }
            ReadConsistency consistency = unconfirmed is null ? ReadConsistency.Linearizable : ReadConsistency.Serializable;
            await _releases.StartAsync(starting.Configuration, formerReleases, consistency, patience - Stopwatch.GetElapsedTime(began), _stopping.Token)
                .ConfigureAwait(false);
            // What was used before goes on being used where the value that is there now can't be.
            if (copy is not null)
                Use(copy);
            bool isWhole = await TakeAsync(starting.Configuration, snapshot, patience - Stopwatch.GetElapsedTime(began)).ConfigureAwait(false);
            Renew(snapshot.Revision);
            if (snapshot.Entries.Count == 0)
                await TellNearbyAsync(starting.Configuration).ConfigureAwait(false);
            return isWhole ? snapshot.Revision : 0;
        }
        catch (Exception e) when (e is CoordinatorException or TimeoutException)
        {
            _patience.WaitedInVain(_endpoints, Stopwatch.GetElapsedTime(began));
            _releases.Start(formerReleases);
            StartWithoutService(e, copy, noCopy);
            return 0;
        }
    }

    /// <returns>Why there is none, where there should be one.</returns>
    private (ConfigSnapshot? Copy, IReadOnlyList<ConfigEntry> Releases, string NoCopy) ReadCopy()
    {
        try
        {
            return _copy?.Read() is var (settings, releases) ? (settings, releases, "") : (null, [], "");
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return (null, [], $" Nor is there a copy to start from. {e.Message}");
        }
    }

    private void StartWithoutService(Exception reason, ConfigSnapshot? copy, string noCopy)
    {
        if (copy is not null)
        {
            Use(copy);
            SettingsLog.StartedFromCopy(_log, _prefix, copy.Revision, _options.CopyFile!, reason.Message);
            return;
        }
        if (!_options.Optional)
        {
            _patience.Renew(_endpoints);
            throw new InvalidOperationException(
                $"The settings below \"{_prefix}\" could not be read from {_endpoints} within {_options.StartTimeout}. {reason.Message}{noCopy}"
                + $" An application that can start without them says so: {nameof(CoordinatorConfigurationOptions.Optional)}.",
                reason);
        }
        SettingsLog.StartedWithout(_log, _prefix, reason.Message + noCopy);
    }

    private void Use(IHost host, IServiceCollection? services)
    {
        if (_options.LoggerFactory is null && host.Services.GetService(typeof(ILoggerFactory)) is ILoggerFactory loggers)
            _loggers.Use(loggers);
        _releases.Use(host, services);
    }

    private void Use(ConfigSnapshot copy)
    {
        _clusterId = copy.ClusterId;
        _table.Replace(copy.Entries);
        _revision = copy.Revision;
        Data = Merge();
    }

    private async Task FollowReleasesAsync()
    {
        await WhenServedAsync().ConfigureAwait(false);
        await _releases.RunAsync(_stopping.Token).ConfigureAwait(false);
    }

    private Task WhenServedAsync() => _own is null ? Task.CompletedTask : SuppressedAsync(_own.Running.WaitAsync(_stopping.Token));

    private static async Task SuppressedAsync(Task task) => await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task FollowAsync(long revision)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));
        await WhenServedAsync().ConfigureAwait(false);
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                if (revision == 0)
                    revision = await ReadAnewAsync().ConfigureAwait(false);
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
                // So far behind that the history has been forgotten, or in another cluster.
                SettingsLog.Interrupted(_log, _prefix, e.Message);
                revision = 0;
                continue;
            }
            // Whatever it is: an application that runs for months must not stop following its settings.
            catch (Exception e)
            {
                SettingsLog.Interrupted(_log, _prefix, e.Message);
                revision = 0;
            }
            await Task.Delay(backoff.NextDelay(), CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>Takes over what changes, and says up to which revision. What waits already is taken over at once.</summary>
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
            await _turn.WaitAsync().ConfigureAwait(false);
            try
            {
                do
                {
                    revision = updates.Current.Revision;
                    Take(updates.Current);
                    coming = updates.MoveNextAsync().AsTask();
                }
                while (coming is { IsCompletedSuccessfully: true, Result: true } && Stopwatch.GetElapsedTime(began) < GatheringMax);
                await RenewAsync(Math.Max(revision, _revision)).ConfigureAwait(false);
            }
            finally
            {
                _turn.Release();
            }
            _releases.Changed();
            await _application.TellAsync().ConfigureAwait(false);
            yield return revision;
        }
    }

    /// <returns>0: not yet.</returns>
    private async Task<long> ReadAnewAsync()
    {
        long before = Revision;
        ConfigSnapshot snapshot =
            await _client.Configuration.SnapshotAsync(_prefix, cancellationToken: _stopping.Token).ConfigureAwait(false);
        if (IsOfAnother(snapshot))
            return 0;
        bool isChanged;
        await _turn.WaitAsync(_stopping.Token).ConfigureAwait(false);
        try
        {
            // Later ones were read meanwhile, for a release.
            if (_revision != before && _revision > snapshot.Revision)
                return snapshot.Revision;
            await TakeAsync(_client.Configuration, snapshot, _options.StartTimeout).ConfigureAwait(false);
            isChanged = _table.IsChanged || _releases.IsAhead(_revision, isForOthersToo: false);
            if (isChanged)
                await RenewAsync(snapshot.Revision).ConfigureAwait(false);
            else
                Interlocked.Exchange(ref _revision, snapshot.Revision);
        }
        finally
        {
            _turn.Release();
        }
        _releases.Changed();
        if (isChanged)
            await _application.TellAsync().ConfigureAwait(false);
        return snapshot.Revision;
    }

    /// <summary>Whether the application keeps the settings that it has; then it was said why.</summary>
    private bool IsOfAnother(ConfigSnapshot snapshot)
    {
        int missing = AnotherCluster.Lacks(_clusterId, _table.Entries, snapshot);
        if (missing == 0)
            return false;
        string restart = _options.CopyFile is { } copy ? $"delete {copy} and restart the application" : "restart the application";
        SettingsLog.AnotherCluster(_log, snapshot.ClusterId, _endpoints, missing, _prefix,
            $"If it is the right one, import the settings there, or {restart}; otherwise start the former one ({_clusterId}) again.");
        return true;
    }

    /// <param name="patience">For what broken settings were before.</param>
    /// <returns>Whether that was told.</returns>
    private async Task<bool> TakeAsync(CoordinatorConfiguration configuration, ConfigSnapshot snapshot, TimeSpan patience)
    {
        _table.Replace(snapshot.Entries);
        bool isWhole = _table.Broken.Count == 0
            || await SettingsReader.ReadFormerAsync(configuration, _table, patience, _stopping.Token).ConfigureAwait(false);
        _clusterId = snapshot.ClusterId;
        SettingsLog.Read(_log, snapshot.Entries.Count, _prefix, snapshot.Revision);
        return isWhole;
    }

    private async Task TellNearbyAsync(CoordinatorConfiguration configuration) => SettingsLog.NothingFound(
        _log, _prefix, _endpoints, await NearbyPrefixes.DescribeAsync(configuration, _prefix, _stopping.Token).ConfigureAwait(false));

    private void Take(ConfigUpdate update)
    {
        // Not what was read beside the watch already.
        foreach (ConfigChange change in update.Revision > _revision ? update.Changes : [])
        {
            if (change.Entry is { } entry)
                _table.Put(entry);
            else
                _table.Remove(change.Key);
        }
        SettingsLog.Changed(_log, update.Revision, _prefix, string.Join(", ", update.Changes.Select(change => change.Key)));
    }

    private async Task RenewAsync(long revision)
    {
        if (_releases.IsAhead(revision, isForOthersToo: _copy is not null))
            revision = await CatchUpAsync(revision).ConfigureAwait(false);
        await _releases.CatchUpAsync(revision, _stopping.Token).ConfigureAwait(false);
        Renew(revision);
    }

    /// <summary>Reads the settings that a release has come out on top of. Where nobody tells them, it doesn't count yet.</summary>
    /// <returns>The revision that the table is of then.</returns>
    private async Task<long> CatchUpAsync(long revision)
    {
        try
        {
            ConfigSnapshot snapshot = await _client.Configuration.SnapshotAsync(_prefix, cancellationToken: _stopping.Token).ConfigureAwait(false);
            if (((ISettingsOnTrial)this).IsOfAnother(snapshot) || snapshot.Revision <= revision)
                return revision;
            revision = snapshot.Revision;
            await TakeAsync(_client.Configuration, snapshot, _options.StartTimeout).ConfigureAwait(false);
        }
        // Whatever it is: what has changed so far has to be taken over.
        catch (Exception e)
        {
            if (!_stopping.IsCancellationRequested)
                SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
        }
        return revision;
    }

    /// <summary>All at once: a reader has the old settings or the new ones.</summary>
    private void Renew(long revision)
    {
        Interlocked.Exchange(ref _revision, revision);
        Data = Merge();
        Keep(revision);
    }

    private MergedSettings Merge()
    {
        MergedSettings merged = _table.Merge();
        return _releases.ChangesAt(_revision) is { Count: > 0 } released ? _table.MergeWith(released, out _) : merged;
    }

    bool ISettingsOnTrial.IsOfAnother(ConfigSnapshot snapshot) => _clusterId.Length > 0 && snapshot.ClusterId.Length > 0 && snapshot.ClusterId != _clusterId;

    async Task<(MergedSettings Settings, string? Unreadable)> ISettingsOnTrial.PreviewAsync(IReadOnlyList<StoredChange> changes, CancellationToken stopping)
    {
        await _turn.WaitAsync(stopping).ConfigureAwait(false);
        try
        {
            return (_table.MergeWith(changes, out string? unreadable), unreadable);
        }
        finally
        {
            _turn.Release();
        }
    }

    async Task<T> ISettingsOnTrial.SeeAsync<T>(MergedSettings settings, Func<Task<T>> look)
    {
        SettingsView view = new(settings);
        _view.Value = view;
        Interlocked.Increment(ref _views);
        try
        {
            return await look().ConfigureAwait(false);
        }
        finally
        {
            view.End();
            Interlocked.Decrement(ref _views);
        }
    }

    async Task ISettingsOnTrial.RenewAsync()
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
            await _application.TellAsync().ConfigureAwait(false);
    }

    private void Keep(long revision)
    {
        try
        {
            _copy?.Write(_clusterId, revision, _table.Entries, _releases.EntriesAt(revision));
        }
        catch (IOException e)
        {
            SettingsLog.CopyNotWritten(_log, e.Message);
        }
    }
}
