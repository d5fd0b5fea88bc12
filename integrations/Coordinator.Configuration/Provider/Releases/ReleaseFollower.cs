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
/// An instance's part in releases: it says whether it could run with a draft, runs with what is live for its label, and gives that back when it does it no
/// good. Invariant: the application has no setting of a release that its options refuse, or that has made it unhealthy.
/// </summary>
internal sealed class ReleaseFollower
{
    private static readonly TimeSpan CheckPatience = TimeSpan.FromSeconds(10);

    /// <summary>So long an instance has to be well with a release before others should get it.</summary>
    private static readonly TimeSpan Trial = TimeSpan.FromSeconds(5);

    /// <summary>A single check that fails is no reason yet.</summary>
    private static readonly TimeSpan UnhealthyMax = TimeSpan.FromSeconds(3);

    /// <summary>An application that has just started may need a while to be well.</summary>
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LaterLookInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan FarewellMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FirstReportMax = TimeSpan.FromSeconds(1);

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

    /// <param name="labels">Separated by commas; null: none.</param>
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

    /// <summary>Of several hosts with these settings the latest that is still there; null: there was none yet.</summary>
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
    /// Before an application starts: what is live for its label is what it starts with. Whether its options take it can be found out only when
    /// there are services.
    /// </summary>
    /// <param name="former">Of the copy, where nobody tells.</param>
    public async Task StartAsync(CoordinatorConfiguration starting, ConfigSnapshot former, ReadConsistency consistency, TimeSpan patience, CancellationToken stopping)
    {
        // Without a label only those of the copy matter, which others may share.
        if (_labels.Length == 0 && former.Entries.Count == 0)
        {
            Start(former);
            return;
        }
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(patience > LookInterval ? patience : LookInterval);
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

    /// <summary>A host is made, of these services. Of no effect where there is no release.</summary>
    public void Prepare(IServiceCollection services)
    {
        if (TakenNow().Count > 0)
            new HostStart(OnStart).AddTo(services);
    }

    /// <summary>The application's services are there, and nothing runs yet: what its options refuse, it doesn't start with.</summary>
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
        // Not on this thread, which may have a context that it blocks.
        Task.Run(() => CheckAsync(started)).Wait(CheckPatience);
        // It may do without a start, and end whenever it likes.
        _reporter.Changed(isWaitedFor: true);
    }

    /// <summary>What breaks right after this is noticed only if the cluster knows who has begun to run with a release.</summary>
    public void WaitUntilKnown()
    {
        if (TakenNow().Count > 0)
            _reporter.WhenHeard.Wait(FirstReportMax);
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
    /// Before settings of that revision are merged with releases: finds out whether these are still out. Where nobody tells, the application has the
    /// settings of all others until the watch does.
    /// </summary>
    public async Task CatchUpAsync(long revision, CancellationToken stopping)
    {
        lock (_gate)
        {
            if (!_known.IsBehind(revision))
                return;
        }
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(CheckPatience);
        try
        {
            (ConfigSnapshot snapshot, _) = await ReadAsync(_configuration, ReadConsistency.Linearizable, limit.Token).ConfigureAwait(false);
            if (_settings.IsOfAnother(snapshot))
                return;
            lock (_gate)
                _known.CatchUp(snapshot);
        }
        // Whatever it is: the settings have to be taken over.
        catch (Exception e)
        {
            if (!stopping.IsCancellationRequested)
                SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
        }
    }

    /// <summary>The settings have changed. What has become live for all may be among them now, and is no release any more.</summary>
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

    /// <summary>So that nobody waits for an instance that has stopped, and all know of one that hasn't started.</summary>
    public void End()
    {
        if (Array.Exists(Applications, one => one.Host is { HasBegun: true, HasStarted: false, IsStopping: false }))
            TakenNow().ForEach(taken => taken.Problem = "It did not start with these settings.");
        SayFarewell();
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

    private void SayFarewell()
    {
        bool hasProblem;
        lock (_gate)
            hasProblem = _taken.All.Any(taken => taken.Problem is not null);
        if (!hasProblem && !_reporter.IsHeard)
            return;
        using CancellationTokenSource limit = new(FarewellMax);
        Task.Run(() => _reporter.ReportAsync(isLast: true, limit.Token)).Wait(FarewellMax);
    }

    /// <summary>One that ends in order, without its services' disposal, has nothing against a release either.</summary>
    private void OnProcessExit(object? sender, EventArgs e)
    {
        if (Environment.ExitCode == 0)
            SayFarewell();
    }

    /// <summary>From now on it is to be heard of until it is well.</summary>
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
                await RefuseAsync(taken, problem).ConfigureAwait(false);
            }
        }
        // The application has its say when it starts.
        catch (Exception e)
        {
            SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
        }
    }

    private ReportInstance Describe()
    {
        long revision = _settings.Revision;
        // A host that was built and not started may be a tool's: nobody can tell yet how it gets on.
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
            IEnumerable<TakenRelease> told = _taken.All.Where(taken => !isIdle || taken.IsWell || taken.Problem is not null);
            report.Releases.AddRange(told.Take(ClusterRules.ReportedChecksMax).Select(taken => new InstanceRelease
            {
                Id = taken.Live.Id,
                Key = taken.Live.Key,
                OnTrial = taken is { IsWell: false, Problem: null },
                Problem = Shortened(taken.Problem),
            }));
            report.Checked.AddRange(_checked.TakeLast(ClusterRules.ReportedChecksMax).Select(one => new CheckedDraft { Id = one.Key, Problem = Shortened(one.Value) }));
            return report;
        }
    }

    private static string Shortened(string? problem) =>
        problem is null ? "" : problem.Length <= ClusterRules.ProblemCharactersMax ? problem : problem[..ClusterRules.ProblemCharactersMax];

    private async Task<(ConfigSnapshot Snapshot, string Prefix)> ReadAsync(CoordinatorConfiguration configuration, ReadConsistency consistency, CancellationToken stopping)
    {
        int groups = await configuration.CountGroupsAsync(stopping).ConfigureAwait(false);
        string folder = ReleaseNames.FolderOf(_prefix, groups) ?? throw Refusal.Of(ErrorCode.SpansGroups, "");
        ReadOptions options = new() { Consistency = consistency };
        // Also releases of shorter prefixes, unless the application may not see them.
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
        // Of one that doesn't know them nothing is asked: by its access policy they would be somebody else's keys.
        await _reporter.WhenHeard.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                (ConfigSnapshot snapshot, string prefix) = await ReadAsync(_configuration, ReadConsistency.Linearizable, stopping).ConfigureAwait(false);
                // The settings are to be of that cluster first, if they ever are.
                if (!_settings.IsOfAnother(snapshot))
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
            // As with the settings themselves: it goes on, whatever it is.
            catch (Exception e)
            {
                SettingsLog.ReleasesNotRead(_log, _prefix, e.Message);
            }
            await Task.Delay(backoff.NextDelay(), stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task FollowFromAsync(string prefix, long next, CancellationToken stopping)
    {
        // That nothing has become of a release is news too, for those who may have one.
        WatchOptions options = new() { FromRevision = next, ReportProgress = _labels.Length > 0 };
        await foreach (ConfigUpdate update in _configuration.WatchPrefixAsync(prefix, options, stopping).ConfigureAwait(false))
            await TakeAsync(() => _known.Apply(update), stopping).ConfigureAwait(false);
    }

    /// <summary>Does what the known releases ask of this instance.</summary>
    /// <param name="learn">Brings them up to date.</param>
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
        // They are to be checked with the settings that they have come out on top of.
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

    /// <returns>Why the application can't run with it; null: it can, as far as its options tell.</returns>
    /// <param name="hasIt">The application has started with it; otherwise it has the settings without.</param>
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
                // First with the settings that it has: with these it is to make what it makes at its first need.
                IReadOnlyList<(string Option, string Problem)> now = await options.FindProblemsAsync().ConfigureAwait(false);
                IReadOnlyList<(string Option, string Problem)> then = await _settings.SeeAsync(other, options.FindProblemsAsync).ConfigureAwait(false);
                // What is wrong without the release is not its fault.
                return (hasIt ? now.Except(then) : then.Except(now)).ToList() is { Count: > 0 } problems
                    ? string.Join(' ', problems.Select(one => $"{one.Option}: {one.Problem}"))
                    : null;
            }, stopping).WaitAsync(CheckPatience, stopping).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return $"Its options are not validated within {CheckPatience.TotalSeconds} s.";
        }
        // The host has just gone: nobody is left who would bind them.
        catch (ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>As long as the release is live for this instance and not for all.</summary>
    /// <param name="before">What was wrong without it.</param>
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
            // The application doesn't have it, as a read has failed: its trial is yet to come.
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
            IReadOnlyDictionary<string, string> failing = host is { HasStarted: true } ? await FindUnhealthyAsync(host, stopping).ConfigureAwait(false) : before;
            if (host is { IsStopping: true } || !IsWatched(taken))
                return;
            TimeSpan passed = Stopwatch.GetElapsedTime(began);
            if (failing.Keys.Except(before.Keys).FirstOrDefault() is { } check)
            {
                unhealthySince ??= Stopwatch.GetTimestamp();
                if (Stopwatch.GetElapsedTime(unhealthySince.Value) >= UnhealthyMax && (!startsWithIt || taken.IsWell || passed >= WarmUp))
                    await RefuseAsync(taken, $"It is unhealthy since it runs with these settings. {check}: {failing[check]}").ConfigureAwait(false);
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
        // The application ends, and its services are gone.
        catch (Exception e) when (e is ObjectDisposedException or OperationCanceledException)
        {
            return new Dictionary<string, string>();
        }
    }

    /// <summary>The application goes back to the settings that all others have, and the cluster hears why.</summary>
    private async Task RefuseAsync(TakenRelease taken, string? problem)
    {
        if (problem is null)
            return;
        taken.Problem = problem;
        SettingsLog.ReleaseRefused(_log, taken.Live.Id, _prefix, problem);
        _reporter.Changed(isWaitedFor: true);
        await _settings.RenewAsync().ConfigureAwait(false);
    }

    /// <summary>Changes whenever the copy has to be written anew for releases.</summary>
    private string DescribeKept() => string.Join(' ', _known.Entries.Select(entry => $"{entry.Key} {entry.ModifyRevision}"));

    /// <summary>Whether the release is a part of the application's settings now.</summary>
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

    /// <param name="Options">Null: an older kind of host, which has not told what is registered.</param>
    private sealed record Application(HostHealth Host, OptionsCheck? Options);
}

/// <summary>The application's settings, as far as releases need them.</summary>
internal interface ISettingsOnTrial
{
    /// <summary>All changes up to there are taken over.</summary>
    long Revision { get; }

    /// <summary>Whether the snapshot is of a cluster whose settings the application doesn't take.</summary>
    bool IsOfAnother(ConfigSnapshot snapshot);

    /// <summary>The settings as they would be, and what of them no application could read; null: all can be read.</summary>
    Task<(MergedSettings Settings, string? Unreadable)> PreviewAsync(IReadOnlyList<StoredChange> changes, CancellationToken stopping);

    /// <summary>What is called has these settings, and nobody else.</summary>
    Task<T> SeeAsync<T>(MergedSettings settings, Func<Task<T>> look);

    /// <summary>Other releases are live for this instance, or for those that share its copy.</summary>
    Task RenewAsync();
}
