using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Installation.Postgres;

namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>The machines of a <see cref="ZonePlan"/>, and their faults. Disposing the cluster erases them.</summary>
internal sealed class ZoneCluster : IAsyncDisposable
{
    /// <summary>The host name that follows the primary database. Silos do not accept a host list.</summary>
    private const string DatabaseName = "database";

    private readonly TestMachine[] _machines = [.. "abcde".Select(letter => new TestMachine(letter))];
    private readonly List<SupervisedProcess> _clients = [];
    private readonly List<ZoneFault> _cuts = [];
    private readonly ReplicatedDatabasePair _databases;
    private readonly ZoneMatrixOptions _options;
    private string _programs = "";

    public ZoneCluster(ZonePlan plan, ZoneRecorder recorder, ZoneMatrixOptions options)
    {
        (Plan, Recorder, _options) = (plan, recorder, options);
        _databases = new ReplicatedDatabasePair(_machines[3], _machines[4], hasProxy: false, options.Limit);
    }

    public ZonePlan Plan { get; }

    public ZoneRecorder Recorder { get; }

    /// <summary>The exits that no fault requested.</summary>
    public IEnumerable<(string Process, int Code)> Exits =>
    [
        .. Instances.SelectMany(machine => machine.Server?.Exits.Select(code => (machine.Name, code)) ?? []),
        .. _clients.SelectMany(client => client.Exits.Select(code => ("A client", code))),
    ];

    private TestMachine[] Instances => _machines[..3];

    /// <summary>Starts the databases and the first instances, and waits until the callers are served.</summary>
    public async Task StartAsync()
    {
        await Task.WhenAll(_machines.Select(machine => machine.RepairAsync()));
        await StartDatabasesAsync();
        foreach (TestMachine machine in Instances)
            AddInstance(machine);

        foreach (char letter in Plan.Instances)
        {
            await ApplyAsync(new ZoneFault(ZoneFaultKind.Start, $"{letter}"));
            await AwaitWritesAsync($"{letter}", after: 0);
        }

        // The grace period covers only the TTLs that the surviving data contains.
        await AwaitGrantsAsync("abc", Recorder.Now);
        await AwaitReplicationAsync();
    }

    /// <summary>Applies a fault, and returns the time at which it had taken effect.</summary>
    public async Task<double> ApplyAsync(ZoneFault fault)
    {
        double from = Recorder.Now;
        switch (fault.Kind)
        {
            case ZoneFaultKind.Cut:
                _cuts.Add(fault);
                await FilterAsync();
                break;
            case ZoneFaultKind.Reconnect:
                _cuts.Remove(fault with { Kind = ZoneFaultKind.Cut });
                await FilterAsync();
                break;
            case ZoneFaultKind.Start or ZoneFaultKind.Resume:
                InstanceOf(fault).EnsureRunning();
                break;
            case ZoneFaultKind.Pause:
                InstanceOf(fault).Pause();
                break;
            case ZoneFaultKind.Kill:
                await InstanceOf(fault).KillAsync();
                break;
            case ZoneFaultKind.Stop:
                await InstanceOf(fault).StopAsync();
                break;
            case ZoneFaultKind.StopDatabase:
                await _databases.Primary.Database!.StopAsync(ProcessTree.Interrupt);
                break;
            case ZoneFaultKind.RestartDatabase:
                _databases.Primary.Database!.EnsureRunning();
                await _databases.AwaitPrimaryAsync();
                break;
            case ZoneFaultKind.KillDatabase:
                await _databases.Primary.Database!.KillAsync();
                break;
            case ZoneFaultKind.PowerOffDatabase:
                await _databases.Primary.PowerOffAsync();
                break;
            case ZoneFaultKind.Promote:
                await _databases.PromoteAsync();
                PublishDatabaseName();
                RecordLastReplicatedCommit(await ReplicatedDatabasePair.ReadLastReplayedCommitAsync(_databases.Primary));
                break;
            case ZoneFaultKind.StartCopy:
                RecordLastReplicatedCommit(await ReplicatedDatabasePair.ReadLastReplayedCommitAsync(_databases.Standby));
                await _databases.StartStandbyDiskAsync(machine => StartDatabase(machine, primary: null));
                PublishDatabaseName();
                break;
        }
        Recorder.Record(fault, from);
        return Recorder.Now;
    }

    /// <summary>Waits until the standby has everything that the primary database has written so far.</summary>
    public Task AwaitReplicationAsync() => _databases.AwaitReplicationAsync();

    /// <summary>Waits until each of the callers has written after the given time.</summary>
    public Task AwaitWritesAsync(string callers, double after) => RequireAsync(
        () => callers.All(caller => Recorder.Successes(CallerOperation.Write, after).Any(write => write.Caller == caller)),
        $"each caller of '{callers}' writes");

    /// <summary>Waits until the callers have received a lock, a lease and a job run after the given time.</summary>
    /// <param name="gracePeriod">The additional time that a recovery can take.</param>
    public async Task AwaitGrantsAsync(string callers, double after, TimeSpan gracePeriod = default)
    {
        foreach (CallerOperation operation in (CallerOperation[])[CallerOperation.Lock, CallerOperation.Lease, CallerOperation.JobRun])
        {
            await RequireAsync(
                () => Recorder.Successes(operation, after).Any(grant => callers.Contains(grant.Caller) && grant.Name != ZoneWorkload.BusyName),
                $"a caller of '{callers}' receives a {operation}", gracePeriod);
        }
    }

    public Task RequireAsync(Func<bool> condition, string description, TimeSpan additionalTime = default) =>
        Poll.RequireAsync(() => Task.FromResult(condition()), _options.Limit + additionalTime, description);

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(client => client.KillAsync()));
        await Task.WhenAll(_machines.Select(machine => machine.EraseAsync()));
        await _databases.DisposeAsync();
    }

    private SupervisedProcess InstanceOf(ZoneFault fault) => _machines[fault.Machines[0] - 'a'].Server!;

    private async Task StartDatabasesAsync()
    {
        _programs = (await InstalledPostgresFinder.OfThisMachine(null).FindAsync(null, CancellationToken.None)).Folder;
        StartDatabase(_databases.Primary, primary: null);
        await _databases.AwaitPrimaryAsync();
        if (Plan.HidesTimeline)
            await _databases.HideTimelineAsync();

        // By default, a standby that is reconnecting delays its promotion by up to 5 s.
        await _databases.SetAsync("wal_retrieve_retry_interval", "100ms");
        StartDatabase(_databases.Standby, _databases.Primary);
        await (Plan.IsSynchronous ? _databases.SynchronizeAsync() : _databases.AwaitStreamingAsync());
        PublishDatabaseName();
    }

    private void StartDatabase(TestMachine machine, TestMachine? primary)
    {
        machine.Database = new SupervisedProcess(
            machine, () => TestMachinePostgresServer.Command(machine, _programs, primary), line => Recorder.Log($"{machine.Letter}-postgres", line));
        machine.Database.EnsureRunning();
    }

    private void RecordLastReplicatedCommit(DateTime committedAt) =>
        Recorder.LastReplicatedCommit = Recorder.Now - (DateTime.UtcNow - committedAt).TotalSeconds;

    private void AddInstance(TestMachine machine)
    {
        string database = Plan.IsInApplication ? _databases.ConnectionString : TestMachinePostgresServer.ConnectionString(DatabaseName);
        if (Plan.Deployment != ZoneDeployment.OrleansShared)
        {
            machine.Server = Supervise($"{machine.Letter}", ZoneCallerApp.CommandLine(Plan, machine, database, Recorder.Origin));
            return;
        }

        string url = $"http://{machine.Address}:7400";
        machine.Server = Supervise($"{machine.Letter}",
        [
            "dotnet", Path.Combine(_options.Binaries, "Coordinator.Silo.dll"), "--data", $"{machine.Folder}/data", "--listen", url,
            "--allow-insecure", "true", $"--ConnectionStrings:Coordinator={database}",
        ]);
        _clients.Add(Supervise($"{machine.Letter}-client", ZoneCallerApp.CommandLine(Plan, machine, url, Recorder.Origin)));
        _clients[^1].EnsureRunning();

        SupervisedProcess Supervise(string log, string[] command) => new(machine, () => command, line => Recorder.OnOutput(log, line));
    }

    private void PublishDatabaseName() => Array.ForEach(Instances, machine => machine.SetHostName(DatabaseName, _databases.Primary));

    private Task FilterAsync() => Task.WhenAll(_machines.Where(machine => machine.IsOn).Select(
        machine => machine.DropOnlyFromAsync(_machines.Where(other => _cuts.Exists(cut => cut.Separates(machine.Letter, other.Letter))))));
}
