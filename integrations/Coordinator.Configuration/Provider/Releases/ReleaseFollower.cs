using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Handles settings rollouts for one application instance. It validates proposed rollouts (drafts), applies the
/// rollouts that target the instance's labels, and reverts a rollout that harms the application.
/// </summary>
/// <remarks>
/// The application never keeps settings from a rollout that fails its options validation or makes it unhealthy.
/// </remarks>
internal sealed class ReleaseFollower
{
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long this instance must stay healthy with a rollout's settings before it reports the rollout as successful.
    /// </summary>
    private static readonly TimeSpan Trial = TimeSpan.FromSeconds(5);

    /// <summary>How long a health check must keep failing before the rollout is rejected.</summary>
    private static readonly TimeSpan MaxUnhealthy = TimeSpan.FromSeconds(3);

    /// <summary>The time that an application has after startup to become healthy.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LaterLookInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan FinalReportTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxFirstReport = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly CoordinatorConfiguration _configuration;
    private readonly string _prefix;
    private readonly string[] _labels;
    private readonly ISettingsOnTrial _settings;
    private readonly ILogger _log;
    private readonly KnownReleases _known;
    private readonly string _instance = Guid.NewGuid().ToString("N");
    private readonly Dictionary<string, string> _checked = new(StringComparer.Ordinal);
    private readonly TakenReleases _taken;
    private readonly List<Application> _applications = [];
    private readonly InstanceReporter _reporter;
    private string _kept = "";
    private long _seenRevision;
    private long _lastPublished;

    /// <summary>Creates the rollout handler for an application instance.</summary>
    /// <param name="labels">The instance's comma-separated labels, or null if it has none.</param>
    public ReleaseFollower(CoordinatorConfiguration configuration, string prefix, string? labels, ISettingsOnTrial settings, ILogger log)
    {
        _configuration = configuration;
        _prefix = prefix;
        _labels = labels?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) ?? [];
        _settings = settings;
        _log = log;
        _known = new KnownReleases(prefix, _labels);
        _taken = new TakenReleases(_known);
        _reporter = new InstanceReporter(configuration, Describe);
    }

    /// <summary>
    /// The most recent undisposed host that uses these settings, or null if no host has been built yet.
    /// </summary>
    private Application? Current
    {
        get
        {
            Application[] all = Applications;
            return Array.FindLast(all, one => !one.Host.IsGone) ?? all.LastOrDefault();
        }
    }

    private Application[] Applications
    {
        get
        {
            lock (_gate)
                return [.. _applications];
        }
    }

    /// <inheritdoc cref="KnownReleases.EntriesAt"/>
    public IReadOnlyList<ConfigEntry> EntriesAt(long revision)
    {
        lock (_gate)
            return _known.EntriesAt(revision);
    }

    /// <inheritdoc cref="KnownReleases.IsAhead"/>
    public bool IsAhead(long revision, bool isForOthersToo)
    {
        lock (_gate)
            return _known.IsAhead(revision, isForOthersToo);
    }

    /// <inheritdoc cref="TakenReleases.ChangesAt"/>
    public IReadOnlyList<StoredChange> ChangesAt(long revision, string? without = null)
    {
        lock (_gate)
            return _taken.ChangesAt(revision, without);
    }

    /// <summary>
    /// Loads the rollouts that target this instance's labels, so that the application starts with their settings. The
    /// rollouts are validated later, when the application's services exist.
    /// </summary>
    /// <param name="former">
    /// The rollouts from the local cache file, which are used if the cluster is unavailable.
    /// </param>
    public async Task StartAsync(CoordinatorConfiguration starting,
        ConfigSnapshot former, ReadConsistency consistency, TimeSpan timeout, CancellationToken stopping)
    {
        // Skip the read if this instance has no labels and the local cache file contains no rollouts. Rollouts never
        // target an instance without labels. Such an instance reads rollouts only to update the cache file, which it
        // may share with instances that have labels.
        if (_labels.Length == 0 && former.Entries.Count == 0)
        {
            Start(former);
            return;
        }
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(timeout > LookInterval ? timeout : LookInterval);
        try
        {
            Start((await ReadAsync(starting, consistency, limit.Token).ConfigureAwait(false)).Snapshot);
        }
        catch (Exception e) when (e is CoordinatorException or TimeoutException || (e is OperationCanceledException && !stopping.IsCancellationRequested))
        {
            SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
            Start(former);
        }
    }

    /// <inheritdoc cref="StartAsync"/>
    public void Start(ConfigSnapshot releases)
    {
        lock (_gate)
        {
            _known.Replace(releases);
            _taken.Start();
            _kept = DescribeKept();
        }
    }

    /// <summary>
    /// Registers a <see cref="HostStart"/> in a host that is being built, to detect when the host starts. Does nothing
    /// if no rollout applies to this instance.
    /// </summary>
    public void Prepare(IServiceCollection services)
    {
        if (TakenNow().Count > 0)
            new HostStart(OnStart).AddTo(services);
    }

    /// <summary>
    /// Validates the initial rollouts after the application's services are built and before they start, so that the
    /// application does not start with a rollout that its options reject.
    /// </summary>
    public void Use(IHost host, IServiceCollection? services)
    {
        Application application = new(new HostHealth(host, HostStart.In(services)), services is null ? null : new OptionsCheck(host.Services, services));
        Application[] gone = Array.FindAll(Applications, one => one.Host.IsGone);
        lock (_gate)
        {
            _applications.RemoveAll(gone.Contains);
            _applications.Add(application);
        }
        if (TakenNow() is not { Count: > 0 } started)
            return;
        // Run on the thread pool, because blocking this thread's synchronization context could deadlock.
        Task.Run(() => CheckAsync(started)).Wait(CheckTimeout);
        // Report to the cluster now, because the host may never be started and the process can exit at any time.
        _reporter.Changed(isWaitedFor: true);
    }

    /// <summary>
    /// Waits briefly until the cluster has accepted this instance's first report. The cluster can attribute a crash
    /// right after startup to a rollout only if it knows that this instance uses that rollout.
    /// </summary>
    public void WaitUntilKnown()
    {
        if (TakenNow().Count > 0)
            _reporter.WhenHeard.Wait(MaxFirstReport);
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        foreach (TakenRelease taken in TakenNow())
            _ = WatchAsync(taken, new Dictionary<string, string>(), stopping);
        if (_labels.Length > 0)
            AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        try
        {
            await Task.WhenAll(FollowAsync(stopping), _reporter.RunAsync(stopping)).ConfigureAwait(false);
        }
        finally
        {
            AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        }
    }

    /// <summary>
    /// Reads the rollouts again if they are older than the given settings revision. Otherwise, a rollout that has
    /// already ended could be applied on top of newer settings. If the read fails, the application runs without
    /// rollouts until the rollout watch reaches that revision.
    /// </summary>
    public async Task CatchUpAsync(long revision, CancellationToken stopping)
    {
        lock (_gate)
        {
            if (!_known.IsBehind(revision))
                return;
        }
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(CheckTimeout);
        try
        {
            (ConfigSnapshot snapshot, _) = await ReadAsync(_configuration, ReadConsistency.Linearizable, limit.Token).ConfigureAwait(false);
            if (_settings.IsFromOtherCluster(snapshot))
                return;
            lock (_gate)
                _known.CatchUp(snapshot);
        }
        // Catch every exception, because the settings must still be applied.
        catch (Exception e)
        {
            if (!stopping.IsCancellationRequested)
                SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
        }
    }

    /// <summary>
    /// Handles a change of the stored settings. A rollout that has been published is now part of the stored settings,
    /// so it is no longer applied separately.
    /// </summary>
    public void Changed()
    {
        bool isWaitedFor;
        lock (_gate)
        {
            long revision = _settings.Revision;
            RemoveEnded(revision);
            isWaitedFor = _known.LastPublished > _seenRevision && _known.LastPublished <= revision;
            _seenRevision = revision;
        }
        _reporter.Changed(isWaitedFor);
    }

    /// <summary>
    /// Sends the final report when the application shuts down, so that rollouts do not wait for this instance. If the
    /// application failed during startup, the report marks its rollouts as failed.
    /// </summary>
    public void End()
    {
        if (Array.Exists(Applications, one => one.Host is { HasBegun: true, HasStarted: false, IsStopping: false }))
            TakenNow().ForEach(taken => taken.Problem = "The instance failed to start with these settings.");
        SendFinalReport();
    }

    /// <inheritdoc cref="TakenReleases.RemoveEnded"/>
    private bool RemoveEnded(long revision)
    {
        List<TakenRelease> before = TakenNow();
        bool isChanged = _taken.RemoveEnded(revision);
        foreach (TakenRelease ended in before.Where(taken => !_taken.Has(taken)))
            SettingsLog.ReleaseEnded(_log, ended.Live.Id, _prefix);
        return isChanged;
    }

    private void SendFinalReport()
    {
        bool hasProblem;
        lock (_gate)
            hasProblem = _taken.All.Any(taken => taken.Problem is not null);
        if (!hasProblem && !_reporter.IsHeard)
            return;
        using CancellationTokenSource limit = new(FinalReportTimeout);
        Task.Run(() => _reporter.ReportAsync(isLast: true, limit.Token)).Wait(FinalReportTimeout);
    }

    /// <summary>
    /// Sends the final report if the process exits cleanly without disposing its services. Otherwise, the cluster would
    /// treat the exit as a crash that the rollout caused.
    /// </summary>
    private void OnProcessExit(object? sender, EventArgs e)
    {
        if (Environment.ExitCode == 0)
            SendFinalReport();
    }

    /// <summary>
    /// Marks the applied rollouts as not yet proven healthy when the host begins to start. The instance must then stay
    /// healthy for <see cref="Trial"/> before it reports them as successful.
    /// </summary>
    private void OnStart()
    {
        TakenNow().ForEach(taken => taken.IsWell = false);
        _reporter.Changed(isWaitedFor: true);
    }

    private async Task CheckAsync(IReadOnlyList<TakenRelease> started)
    {
        try
        {
            foreach (TakenRelease taken in started)
            {
                string? problem = await FindProblemAsync(taken.Live.Release, hasIt: true, CancellationToken.None).ConfigureAwait(false);
                await RejectAsync(taken, problem).ConfigureAwait(false);
            }
        }
        // Only log the failure. The application's own options validation at startup still catches invalid settings.
        catch (Exception e)
        {
            SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
        }
    }

    private ReportInstance Describe()
    {
        long revision = _settings.Revision;
        // A host that was built but not started may belong to a tool that never runs the application. For such a host,
        // report only rollouts that have already succeeded or failed.
        bool isIdle = Current is { Host.HasBegun: false };
        lock (_gate)
        {
            ReportInstance report = new()
            {
                Instance = _instance,
                Name = _configuration.ClientName,
                Prefix = _prefix,
                Labels = { _labels.Take(ClusterRules.ReportedLabelsMax) },
                Revision = revision,
            };
            IEnumerable<TakenRelease> reported = _taken.All.Where(taken => !isIdle || taken.IsWell || taken.Problem is not null);
            report.Releases.AddRange(reported.Take(ClusterRules.ReportedChecksMax).Select(taken => new InstanceRelease
            {
                Id = taken.Live.Id,
                Key = taken.Live.Key,
                OnTrial = taken is { IsWell: false, Problem: null },
                Problem = Shortened(taken.Problem),
            }));
            report.Checked.AddRange(
                _checked.TakeLast(ClusterRules.ReportedChecksMax).Select(one => new CheckedDraft { Id = one.Key, Problem = Shortened(one.Value) }));
            return report;
        }
    }

    private static string Shortened(string? problem) =>
        problem is null ? "" : problem.Length <= ClusterRules.ProblemCharactersMax ? problem : problem[..ClusterRules.ProblemCharactersMax];

    private async Task<(ConfigSnapshot Snapshot, string Prefix)> ReadAsync(
        CoordinatorConfiguration configuration, ReadConsistency consistency, CancellationToken stopping)
    {
        int groups = await configuration.CountGroupsAsync(stopping).ConfigureAwait(false);
        string folder = ReleaseNames.FolderOf(_prefix, groups) ?? throw Rejection.Of(ErrorCode.SpansGroups, "");
        ReadOptions options = new() { Consistency = consistency };
        // Include the rollouts of parent prefixes, unless the application is not allowed to read them.
        string wide = folder + _prefix[..(_prefix.IndexOf('/') + 1)], own = folder + _prefix;
        try
        {
            return (await configuration.SnapshotAsync(wide, options, stopping).ConfigureAwait(false), wide);
        }
        catch (CoordinatorException e) when (e.Code == ErrorCode.PermissionDenied && wide != own)
        {
            return (await configuration.SnapshotAsync(own, options, stopping).ConfigureAwait(false), own);
        }
    }

    private async Task FollowAsync(CancellationToken stopping)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));
        // Wait until the cluster has accepted a report, which shows that it supports rollouts. A cluster of an earlier
        // version would treat the rollout keys as ordinary keys that this application has no permission to read.
        await _reporter.WhenHeard.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                (ConfigSnapshot snapshot, string prefix) = await ReadAsync(_configuration, ReadConsistency.Linearizable, stopping).ConfigureAwait(false);
                // If a different cluster has responded, ignore its rollouts until the application has loaded that
                // cluster's settings.
                if (!_settings.IsFromOtherCluster(snapshot))
                {
                    await TakeAsync(() => _known.Replace(snapshot), stopping).ConfigureAwait(false);
                    backoff.Reset();
                    await FollowFromAsync(prefix, snapshot.NextRevision, stopping).ConfigureAwait(false);
                }
            }
            catch (Exception) when (stopping.IsCancellationRequested)
            {
                return;
            }
            catch (RevisionCompactedException)
            {
                continue;
            }
            // Catch every exception and retry, because a long-running application must never stop receiving rollouts.
            catch (Exception e)
            {
                SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
            }
            await Task.Delay(backoff.NextDelay(), stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task FollowFromAsync(string prefix, long next, CancellationToken stopping)
    {
        // Request progress events if the instance has labels. A progress event confirms that a rollout was still active
        // at that revision.
        WatchOptions options = new() { FromRevision = next, ReportProgress = _labels.Length > 0 };
        await foreach (ConfigUpdate update in _configuration.WatchPrefixAsync(prefix, options, stopping).ConfigureAwait(false))
            await TakeAsync(() => _known.Apply(update), stopping).ConfigureAwait(false);
    }

    /// <summary>
    /// Updates the known rollouts, validates newly proposed ones, and applies or removes the rollouts that target this
    /// instance.
    /// </summary>
    /// <param name="learn">A callback that updates the known rollouts.</param>
    private async Task TakeAsync(Action learn, CancellationToken stopping)
    {
        List<StoredRelease> drafts;
        IReadOnlyList<LiveRelease> coming;
        bool isChanged, isToBeKept, isPublished, wasBehind;
        lock (_gate)
        {
            wasBehind = _known.IsBehind(_settings.Revision);
            learn();
            isPublished = _known.LastPublished != _lastPublished;
            _lastPublished = _known.LastPublished;
            string kept = DescribeKept();
            (isToBeKept, _kept) = (kept != _kept, kept);
            drafts = [.. _known.Drafts];
            foreach (string gone in _checked.Keys.Except(drafts.Select(draft => draft.Id)).ToList())
                _checked.Remove(gone);
            drafts.RemoveAll(draft => _checked.ContainsKey(draft.Id));
            isChanged = RemoveEnded(_settings.Revision);
            coming = _taken.Coming();
        }
        foreach (StoredRelease draft in drafts)
        {
            string problem = await FindProblemAsync(draft, hasIt: false, stopping).ConfigureAwait(false) ?? "";
            lock (_gate)
                _checked[draft.Id] = problem;
            _reporter.Changed(isWaitedFor: true);
        }
        // Reload the settings first, because a rollout must be validated against the settings that it is based on.
        if (coming.Count > 0)
            await _settings.RenewAsync().ConfigureAwait(false);
        foreach (LiveRelease one in coming)
        {
            TakenRelease taken = new(one) { Problem = await FindProblemAsync(one.Release, hasIt: false, stopping).ConfigureAwait(false) };
            IReadOnlyDictionary<string, string> before = Current is { Host: var host }
                ? await FindUnhealthyAsync(host, stopping).ConfigureAwait(false)
                : new Dictionary<string, string>();
            lock (_gate)
                _taken.Add(taken);
            if (taken.Problem is null)
            {
                SettingsLog.ReleaseTaken(_log, one.Id, _prefix);
                _ = WatchAsync(taken, before, stopping);
            }
            else
            {
                SettingsLog.ReleaseRefused(_log, one.Id, _prefix, taken.Problem);
            }
            isChanged = true;
        }
        if (isChanged || isToBeKept || wasBehind || IsAhead(_settings.Revision, isForOthersToo: false))
            await _settings.RenewAsync().ConfigureAwait(false);
        if (isChanged || isPublished)
            _reporter.Changed(isWaitedFor: true);
    }

    /// <summary>Validates a rollout against the application's options.</summary>
    /// <param name="hasIt">
    /// Whether the application's current settings already include the rollout, because the rollout was applied at
    /// startup.
    /// </param>
    /// <returns>The problem, or null if validation passes.</returns>
    private async Task<string?> FindProblemAsync(StoredRelease release, bool hasIt, CancellationToken stopping)
    {
        try
        {
            hasIt &= Counts(release.Id);
            IReadOnlyList<StoredChange> others = ChangesAt(_settings.Revision, release.Id);
            (MergedSettings changed, string? unreadable) = await _settings.PreviewAsync([.. others, .. release.Changes], stopping).ConfigureAwait(false);
            if (unreadable is not null || Current?.Options is not { } options)
                return unreadable;
            MergedSettings other = hasIt ? (await _settings.PreviewAsync(others, stopping).ConfigureAwait(false)).Settings : changed;
            return await Task.Run(async () =>
            {
                // Validate with the current settings first. Validation can create singleton services, and those
                // services must capture the current settings instead of the proposed ones.
                IReadOnlyList<(string Option, string Problem)> now = await options.FindProblemsAsync().ConfigureAwait(false);
                IReadOnlyList<(string Option, string Problem)> then = await _settings.SeeAsync(other, options.FindProblemsAsync).ConfigureAwait(false);
                // Ignore problems that also exist without the rollout.
                return (hasIt ? now.Except(then) : then.Except(now)).ToList() is { Count: > 0 } problems
                    ? string.Join(' ', problems.Select(one => $"{one.Option}: {one.Problem}"))
                    : null;
            }, stopping).WaitAsync(CheckTimeout, stopping).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return $"The instance did not finish validating its options within {CheckTimeout.TotalSeconds} s.";
        }
        // The application's host has just been disposed, so there are no options left to validate.
        catch (ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Monitors the application's health while the rollout applies to this instance and is not yet published.
    /// </summary>
    /// <param name="before">The health checks that were already failing without the rollout.</param>
    private async Task WatchAsync(TakenRelease taken, IReadOnlyDictionary<string, string> before, CancellationToken stopping)
    {
        long began = Stopwatch.GetTimestamp();
        long? unhealthySince = null;
        bool startsWithIt = taken.IsFromStart, hasStarted = !startsWithIt;
        while (IsWatched(taken))
        {
            await Task.Delay(taken.IsWell ? LaterLookInterval : LookInterval, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stopping.IsCancellationRequested)
                return;
            // The rollout is not in effect yet, because a read from the cluster failed. Reload the settings and restart
            // the health observation period.
            if (!Counts(taken.Live.Id))
            {
                await _settings.RenewAsync().ConfigureAwait(false);
                (began, unhealthySince) = (Stopwatch.GetTimestamp(), null);
                continue;
            }
            HostHealth? host = Current?.Host;
            if (host is { HasBegun: true, HasStarted: false })
            {
                began = Stopwatch.GetTimestamp();
                continue;
            }
            if (!hasStarted && host is { HasStarted: true })
            {
                (hasStarted, taken.IsWell) = (true, false);
                began = Stopwatch.GetTimestamp();
            }
            IReadOnlyDictionary<string, string> failing = host is { HasStarted: true }
                ? await FindUnhealthyAsync(host, stopping).ConfigureAwait(false)
                : before;
            if (host is { IsStopping: true } || !IsWatched(taken))
                return;
            TimeSpan passed = Stopwatch.GetElapsedTime(began);
            if (failing.Keys.Except(before.Keys).FirstOrDefault() is { } check)
            {
                unhealthySince ??= Stopwatch.GetTimestamp();
                if (Stopwatch.GetElapsedTime(unhealthySince.Value) >= MaxUnhealthy && (!startsWithIt || taken.IsWell || passed >= WarmUp))
                    await RejectAsync(taken, $"The instance became unhealthy with these settings. {check}: {failing[check]}").ConfigureAwait(false);
                continue;
            }
            unhealthySince = null;
            if (!taken.IsWell && passed >= Trial)
            {
                taken.IsWell = true;
                _reporter.Changed(isWaitedFor: true);
            }
        }
    }

    private static async Task<IReadOnlyDictionary<string, string>> FindUnhealthyAsync(HostHealth host, CancellationToken stopping)
    {
        try
        {
            return await host.FindUnhealthyAsync(stopping).ConfigureAwait(false);
        }
        // The application is stopping, and its services have been disposed.
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException)
        {
            return new Dictionary<string, string>();
        }
    }

    /// <summary>
    /// If there is a problem, removes the rollout's changes from the application's settings and reports the problem to
    /// the cluster.
    /// </summary>
    private async Task RejectAsync(TakenRelease taken, string? problem)
    {
        if (problem is null)
            return;
        taken.Problem = problem;
        SettingsLog.ReleaseRefused(_log, taken.Live.Id, _prefix, problem);
        _reporter.Changed(isWaitedFor: true);
        await _settings.RenewAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Returns a string that identifies the known rollouts and their revisions. When the string changes, the local
    /// cache file must be rewritten.
    /// </summary>
    private string DescribeKept() => string.Join(' ', _known.Entries.Select(entry => $"{entry.Key} {entry.ModifyRevision}"));

    /// <summary>Returns whether the rollout is currently part of the application's settings.</summary>
    private bool Counts(string id)
    {
        long revision = _settings.Revision;
        lock (_gate)
            return _taken.ChangesAt(revision).Count > _taken.ChangesAt(revision, without: id).Count;
    }

    private bool IsWatched(TakenRelease taken)
    {
        lock (_gate)
            return _taken.Has(taken);
    }

    private List<TakenRelease> TakenNow()
    {
        lock (_gate)
            return [.. _taken.All.Where(taken => taken.Problem is null)];
    }

    /// <summary>A .NET host that uses the settings.</summary>
    /// <param name="Options">
    /// Validates the host's options. Null if the host builder did not report its service registrations.
    /// </param>
    private sealed record Application(HostHealth Host, OptionsCheck? Options);
}

/// <summary>
/// The operations on the application's settings that <see cref="ReleaseFollower"/> needs to validate and apply
/// rollouts.
/// </summary>
internal interface ISettingsOnTrial
{
    /// <summary>The revision up to which all changes have been applied.</summary>
    long Revision { get; }

    /// <summary>Returns whether the snapshot is from a different cluster than the application's settings.</summary>
    bool IsFromOtherCluster(ConfigSnapshot snapshot);

    /// <summary>
    /// Returns the settings as they would be with the changes, and a description of any unreadable value (null if all
    /// are readable).
    /// </summary>
    Task<(MergedSettings Settings, string? Unreadable)> PreviewAsync(IReadOnlyList<StoredChange> changes, CancellationToken stopping);

    /// <summary>
    /// Runs a callback during which the application's configuration returns the given settings. Code outside the
    /// callback's asynchronous flow still sees the real settings.
    /// </summary>
    Task<T> SeeAsync<T>(MergedSettings settings, Func<Task<T>> look);

    /// <summary>
    /// Recomputes the application's settings and rewrites the local cache file after the active rollouts have changed.
    /// </summary>
    Task RenewAsync();
}
