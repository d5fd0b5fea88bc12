using Coordinator.Api.Access.LocalUsers;
using Coordinator.Api.Http;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Replica.State.Locks;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances;
using Coordinator.Silo.Backups;
using Coordinator.Silo.Hosting.Tls;
using ClockOffset = Coordinator.Peers.Telemetry.ClockOffset;
using ProgramVersion = Coordinator.Peers.Status.BuildVersion;

namespace Coordinator.Silo.Hosting.Monitoring;

/// <summary>
/// Checks once a minute for problems with disks, clocks, the certificate, permissions, database settings, configuration
/// size and backups. A slow database, an outdated server and other local users are reported within seconds.
/// </summary>
/// <remarks>
/// This class logs when a problem begins and ends, and maintains the list of warnings for the status page. The checks
/// never throw, because a failed check must not stop the silo.
/// </remarks>
/// <param name="folders">The folders that the silo writes to.</param>
/// <param name="certificate">The server certificate, or null if there is none.</param>
internal sealed class SiloWarningMonitor(
    IReadOnlyList<string> folders, ServerCertificate? certificate, SiloWarnings warnings, ILogger logger, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan UrgentInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A warning is reported when a request has waited this long for a lock. Such a long wait suggests that the request
    /// was abandoned or that the lock holder is hung.
    /// </summary>
    private static readonly TimeSpan LongWait = TimeSpan.FromMinutes(15);

    private readonly CancellationTokenSource _stopping = new();
    private readonly HashSet<string> _nearlyFull = [];
    private readonly HashSet<string> _notSeen = [];
    private readonly HashSet<int> _deadlocked = [];
    private readonly HashSet<int> _longWaits = [];
    private bool _hasClockSkew;
    private bool _mayAllAdminister;
    private bool _isInGracePeriod;
    private string? _encryptsOtherwise;
    private string? _slowness;
    private string? _localCallers;
    private IReadOnlyList<string> _outdated = [];
    private readonly TaskCompletionSource _serves = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _running = Task.CompletedTask;

    /// <summary>The running host, or null during startup.</summary>
    public SiloHost? Host { get; set; }

    /// <summary>The backup schedule, or null if automatic backups are disabled.</summary>
    public BackupScheduler? Backups { get; set; }

    /// <summary>
    /// The folder of the silo's private PostgreSQL server. Null if there is no such server, if the folder is not known
    /// yet, or if it is inside another monitored folder.
    /// </summary>
    public string? DatabaseFolder { get; set; }

    /// <summary>The check of other local users, or null during startup. Each query also updates that check.</summary>
    public LocalUserGuard? LocalUsers { get; set; }

    public DiskSpaceReader Disks { get; init; } = new();

    /// <summary>Whether callers must authenticate.</summary>
    public bool RequiresAuthentication { get; init; }

    /// <summary>The ids of the keys with which this silo decrypts secret values.</summary>
    public IReadOnlyList<uint> SecretKeys { get; set; } = [];

    public void Start() => _running = Task.Run(RunAsync);

    /// <summary>
    /// Signals that the silo has started serving. This triggers an immediate check, so that the operator sees warnings
    /// about the Raft groups right after startup.
    /// </summary>
    public void Serves() => _serves.TrySetResult();

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
    }

    /// <summary>Runs all checks. Calls must not overlap.</summary>
    internal async Task CheckAsync()
    {
        await CheckPermissionsAsync();
        Check();
    }

    /// <summary>
    /// Runs all checks except the access policy check, which has to query the Raft group. Calls must not overlap.
    /// </summary>
    internal void Check()
    {
        List<SiloWarning> found = [];
        foreach (string folder in folders)
            CheckDisk(folder, found);
        if (DatabaseFolder is { } database)
            CheckDisk(database, found);
        CheckCertificate(found);
        if (_mayAllAdminister)
            found.Add(Warning("AllAdminister", "No access policy is enabled, so every authenticated caller can administer the cluster."));
        _localCallers = LocalUsers?.DescribeCallers();
        if (_localCallers is not null)
            found.Add(Warning(LocalUserGuard.WarningCode, _localCallers));
        CheckSecretKeys(found);
        CheckVersions(found);
        CheckGracePeriod(found);
        CheckClocks(found);
        CheckDatabase(found);
        CheckMemory(found);
        CheckConfigurations(found);
        CheckWaits(found);
        if (Backups is { IsOverdue: true } backups)
        {
            found.Add(Warning(
                "BackupOverdue",
                $"The newest backup is {backups.Age.TotalHours:0.0} hours old, but a backup is due every {backups.Every.TotalHours:0.0} hours."));
        }
        if (Backups?.Failure is { } failure)
            found.Add(Warning("BackupFailed", $"The last backup attempt failed: {failure}"));
        warnings.All = found;
        Host?.Notify(new SiloReport { Program = ProgramVersion.Number, Warnings = { found } });
    }

    private async Task RunAsync()
    {
        try
        {
            while (true)
            {
                (long checkedAt, bool served) = (time.GetTimestamp(), _serves.Task.IsCompleted);
                await CheckAsync();
                while (served == _serves.Task.IsCompleted && time.GetElapsedTime(checkedAt) < Interval && !HasUrgentChange())
                {
                    Task delay = Task.Delay(UrgentInterval, time, _stopping.Token);
                    await (served ? delay : await Task.WhenAny(delay, _serves.Task));
                }
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The silo is stopping.
        }
    }

    private bool HasUrgentChange() =>
        LocalUsers?.DescribeCallers() != _localCallers || Host?.DatabaseHealth?.Slowness != _slowness || !FindOutdated().SequenceEqual(_outdated);

    private IReadOnlyList<string> FindOutdated() => Host?.FindOutdatedInstances() ?? [];

    private void CheckVersions(List<SiloWarning> found)
    {
        IReadOnlyList<string> before = _outdated;
        _outdated = FindOutdated();
        string names = string.Join(", ", _outdated);
        if (_outdated.Count > 0)
            found.Add(Warning("ServerOutdated", $"{InstanceLogMessages.OutdatedAdvice}: {names}."));

        if (_outdated.SequenceEqual(before))
            return;
        if (_outdated.Count > 0)
            InstanceLogMessages.InstancesAreOutdated(logger, names);
        else
            InstanceLogMessages.NoInstanceIsOutdated(logger);
    }

    private async Task CheckPermissionsAsync()
    {
        if (!RequiresAuthentication || Host is not { IsReady: true } host)
            return;
        bool? mayAll = await host.CanEveryoneAdministerAsync(_stopping.Token);
        if (mayAll == true && !_mayAllAdminister)
            logger.NoAccessPolicy();
        _mayAllAdminister = mayAll ?? _mayAllAdminister;
    }

    private void CheckSecretKeys(List<SiloWarning> found)
    {
        string? other = Host?.FindOtherSecretKey(SecretKeys);
        if (other is not null)
        {
            found.Add(Warning("SecretKeyMissing",
                $"Server {other} encrypts secret values with a key that this server lacks. This server cannot read those values."));
        }
        if (other is not null && other != _encryptsOtherwise)
            logger.SecretKeyMissing(other);
        _encryptsOtherwise = other;
    }

    private void CheckGracePeriod(List<SiloWarning> found)
    {
        (DateTimeOffset? locks, DateTimeOffset? leases, DateTimeOffset? longTtls) = Host?.GetGracePeriodEnds() ?? default;
        DateTimeOffset? until = new[] { locks, leases, longTtls }.Max();
        if (until is { } ends && GracePeriodText.Of(locks, leases, longTtls) is { } grace)
        {
            found.Add(Warning("GrantsHeldBack", $"{grace}"));
            if (!_isInGracePeriod)
                logger.GracePeriodActive(ends, grace);
        }
        else if (_isInGracePeriod)
        {
            logger.GracePeriodEnded();
        }
        _isInGracePeriod = until is not null;
    }

    private void CheckDisk(string folder, List<SiloWarning> found)
    {
        DiskSpace disk;
        try
        {
            disk = Disks.Of(folder);
        }
        catch (DriveNotFoundException)
        {
            // The backup folder does not exist until the first backup.
            return;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            found.Add(Warning("DiskNotSeen", $"Cannot check the disk space of {folder}: {e.Message}"));
            if (_notSeen.Add(folder))
                logger.DiskNotSeen(folder, e.Message);
            return;
        }
        _notSeen.Remove(folder);
        if (disk.IsNearlyFull)
        {
            found.Add(Warning("DiskNearlyFull", $"The disk that contains {folder} is nearly full: {disk.Free} of {disk.Size} free."));
            if (_nearlyFull.Add(folder))
                logger.DiskNearlyFull(folder, disk.Free, disk.Size);
        }
        else if (_nearlyFull.Remove(folder))
        {
            logger.DiskHasRoom(folder, disk.Free);
        }
    }

    private void CheckCertificate(List<SiloWarning> found)
    {
        if (certificate is null)
            return;
        certificate.Renew();
        certificate.Remind();
        if (certificate.IsExpiringSoon)
            found.Add(Warning("CertificateEnds", $"The server certificate expires in {certificate.Left.TotalDays:0.0} days."));
        if (certificate.NameMismatch is { } mismatch)
            found.Add(Warning("CertificateNameMismatch", $"{mismatch} Clients that use this server's URL reject it."));
    }

    private void CheckClocks(List<SiloWarning> found)
    {
        TimeSpan? offset = Host?.ClockOffset;
        bool areApart = ClockOffset.IsExcessive(offset);
        if (areApart)
            found.Add(Warning("ClocksDiffer", $"Another server's clock differs from this machine's by {DurationFormat.Of(offset!.Value)}."));
        if (areApart && !_hasClockSkew)
            logger.ClocksDiffer(DurationFormat.Of(offset!.Value));
        _hasClockSkew = areApart;
    }

    private static void CheckMemory(List<SiloWarning> found)
    {
        if (MemoryBudget.OfProcess is { UsedPercent: >= CapacityMonitor.NearlyFullPercent and var percent, Heap.HeapBytes: var heapBytes })
            found.Add(Warning("MemoryNearlyFull", $"This server uses {percent}% of the memory budget of its {heapBytes >> 20} MiB heap."));
    }

    // Check only the groups that this silo leads, so that each group is reported once.
    private void CheckConfigurations(List<SiloWarning> found)
    {
        foreach ((int group, long bytes, long limit) in CapacityMonitor.FindNearlyFull(Host?.Groups ?? []))
            found.Add(Warning("ConfigurationNearlyFull", $"The configuration of group {group} uses {bytes >> 20} MiB of its {limit >> 20} MiB limit."));
    }

    // Check only the groups that this silo leads. The warnings omit lock names, because a caller that can read the
    // server status may not have permission to see those names.
    private void CheckWaits(List<SiloWarning> found)
    {
        foreach ((int group, LongWaits waits) in Host?.FindLongWaits() ?? [])
        {
            if (waits.Deadlocked == 0)
            {
                _deadlocked.Remove(group);
            }
            else
            {
                found.Add(Warning(
                    "Deadlock", $"{waits.Deadlocked} sessions in group {group} have waited for each other for more than a minute. "
                        + "To see whether their tasks are deadlocked, open Waits in the console or run coordctl waits."));
                if (_deadlocked.Add(group))
                    logger.Deadlock(waits.Deadlocked, group);
            }
            var longest = TimeSpan.FromMicroseconds(waits.LongestUs);
            if (longest < LongWait)
            {
                _longWaits.Remove(group);
            }
            else
            {
                string hours = longest.TotalHours < 2 ? $"{(int)longest.TotalMinutes} minutes" : $"{(int)longest.TotalHours} hours";
                found.Add(Warning(
                    "LongWait", $"A request in group {group} has been waiting for {hours}. For details, open Waits in the console or run coordctl why."));
                if (_longWaits.Add(group))
                    logger.LongWait(DurationFormat.Of(longest), group);
            }
        }
    }

    private static SiloWarning Warning(string code, string detail) => new() { Code = code, Detail = detail };

    // Add the database problems to the warnings without logging them, because the database health check has already
    // logged them.
    private void CheckDatabase(List<SiloWarning> found)
    {
        _slowness = Host?.DatabaseHealth?.Slowness;
        if (_slowness is not null)
            found.Add(Warning("DatabaseSlow", _slowness));
        if (Host?.DatabaseHealth is not { } health)
            return;
        foreach (string rejection in health.Refusals)
            found.Add(Warning("DatabaseRefused", rejection));
        if (health.SnapshotAlarm)
        {
            found.Add(Warning(
                "OldSnapshot",
                $"A database session, replication slot or standby holds a snapshot that is {DurationFormat.Of(health.OldestSnapshotAge!.Value)} old. "
                + $"The tables grow until the snapshot is released."));
        }
        if (ClockOffset.IsExcessive(health.ClockOffset))
            found.Add(Warning("ClocksDiffer", $"The database server's clock differs from this machine's by {DurationFormat.Of(health.ClockOffset!.Value)}."));
    }
}
