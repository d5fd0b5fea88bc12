using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Machines;
using static Coordinator.Benchmarks.Matrix.DatabaseFailoverInjector;
using static Coordinator.Benchmarks.Matrix.FailureInjector;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>A named failure. It lasts until <see cref="TestMachineCluster.RepairAsync"/>.</summary>
/// <param name="Cause">
/// A pattern for the status line that names the cause, or null if no lasting cause exists. VICTIM stands for the name
/// or address of the victim or its database.
/// </param>
internal sealed record FailureScenario(
    string Name, string Description, Func<FailureMatrixTopology, bool> AppliesTo, string? Cause, Func<InjectedFailure, Task> InjectAsync)
{
    private const string Server = "VICTIM";
    private const string Storage = "(?=.*VICTIM).*(database|storage|postgres)";

    /// <summary>The scenarios that run if none is named.</summary>
    public static readonly FailureScenario[] Failures =
    [
        new("machine-lost", "The machine loses power", Any, Server, failure => failure.Failing(failure.Victim).PowerOffAsync()),
        new("two-lost", "Two of three instances lose power", deployment => deployment.IsInApplication && Any(deployment), Server,
            failure => Task.WhenAll(failure.Failing(failure.Victim).PowerOffAsync(), failure.Failing(failure.Other).PowerOffAsync())),
        new("survivor-restart", "The machine is lost, and another server restarts (measured from its launch)", Any, Server, RestartSurvivorAsync)
        {
            StopsMajority = true,
        },
        new("power-loss", "All machines lose power, and all but the victim return (measured from then)", Any, Server, LosePowerAsync) { StopsMajority = true },
        new("server-killed", "The server is killed", Any, Server, failure => failure.Failing(failure.Victim).Server!.KillAsync()),
        new("server-hang", "The server is paused", Any, Server, failure => PauseAsync(failure.Failing(failure.Victim).Server!)),
        new("pause", "The server pauses for 5 s (measured from the end)", Any, null, PauseBrieflyAsync),
        new("link-cut", "The link between the machine and one other is cut", Any, Server, CutLinkAsync),
        new("isolated", "The machine is cut from all other machines, but not from clients", Any, Server, failure => IsolateAsync(failure, true, true)),
        new("inbound-cut", "The machine receives nothing from other machines", Any, Server, failure => IsolateAsync(failure, true, false)),
        new("outbound-cut", "Other machines receive nothing from the machine", Any, Server, failure => IsolateAsync(failure, false, true)),
        new("port-blocked", "A firewall blocks the servers' port to and from the machine", Any, Server, BlockPortAsync),
        new("network-outage", "The whole network fails for 5 s (measured from its return)", Any, null, InterruptNetworkAsync),
        new("database-cut", "Packets between the server and its database are dropped", WithDatabase, Storage, failure => CutDatabaseAsync(failure, "drop")),
        new("database-refused", "The server's connections to its database are reset, as by a dead proxy", WithDatabase, Storage,
            failure => CutDatabaseAsync(failure, "reject with tcp reset")),
        new("connection-dropped", "The connection that writes the log is silently dropped", WithDatabase, null, DropWriterAsync),
        new("database-restart", "The database is killed, and starts 3 s later", WithDatabase, null, RestartDatabaseAsync),
        new("database-slow", "The database runs for 50 ms in every 300 ms", WithDatabase, Storage, SlowDatabaseAsync),
        new("database-killed", "The database is killed", WithOwnDatabase, Storage, failure => failure.Victim.Database!.KillAsync()),
        new("database-hang", "The database is paused", WithOwnDatabase, Storage, failure => PauseAsync(failure.Victim.Database!)),
        new("disk-full", "The database's disk is full", WithOwnDatabase, "disk.*full|full.*disk|no space", failure => failure.Victim.FillDiskAsync()),
        new("failover-loss", "A failover, and then the machine loses power (measured from then)", WithStandby, null, ThenLoseMachine(FailOverAsync)),
        new("failover", "The primary database loses power, and its standby is promoted (measured from then)", WithStandby, null, FailOverAsync),
        new("switchover", "The databases swap roles, and a proxy follows 3 s later (measured from then)", WithStandby, null, SwitchOverAsync),
        new("switchover-loss", "A switchover, and then the machine loses power (measured from then)", WithStandby, null, ThenLoseMachine(SwitchOverAsync)),
        new("standby-lost", "Commits wait for a lost standby, which every server must report (measured from the end)", WithStandby, null, LoseStandbyAsync),
        new("read-only", "The database is read-only, which every server must report (measured from the end)", WithStandby, null, MakeReadOnlyAsync),
        new("start-host-off", "An instance starts while one host of its list is off, which is allowed to cost 3 s",
            deployment => deployment is { IsReplicated: true, HasProxy: false }, null, StartWithHostOffAsync),
        new("replace", "An empty machine replaces the machine, and its peers are replaced", WithOwnDatabase, null, OperatorProcedureRunner.ReplaceAsync),
        new("replace-address", "The same, but the new machine has another address",
            deployment => deployment is { Host: HostKind.Orleans, HasDatabasePerPeer: true }, null, OperatorProcedureRunner.ReplaceAtNewAddressAsync),
        new("rolling-restart", "The servers restart one at a time", Any, null,
            failure => OperatorProcedureRunner.RestartAsync(failure, failure.Cluster.Servers)),
        new("overload", "Clients offer ten times the capacity for 25 s (measured from the end)", WithDatabase, null, OverloadAsync),
        new("random", "A seeded sequence of short failures, some of which overlap", Any, null, RandomFailureInjector.InjectAsync) { StopsMajority = true },
    ];

    /// <summary>The scenarios that change the build or data for the scenarios that follow them.</summary>
    public static readonly FailureScenario[] Changes =
    [
        new("fill-history", "Writes fill the watch buffer and the settings history (measured from the end)", WithDatabase, null, FillHistoryAsync),
        new("upgrade-one", "The server restarts with --upgrade-to", WithDatabase, null, failure => UpgradeAsync(failure, [failure.Failing(failure.Victim)])),
        new("upgrade", "The servers restart with --upgrade-to", WithDatabase, null, failure => UpgradeAsync(failure, failure.Cluster.Servers)),
        new("downgrade", "The servers restart with --binaries", WithDatabase, null,
            failure => OperatorProcedureRunner.RestartAsync(failure, failure.Cluster.Servers, failure.Cluster.Options.Binaries)),
        new("confirm-upgrade", "The upgrade is confirmed", WithDatabase, null, OperatorProcedureRunner.ConfirmUpgradeAsync),
    ];

    /// <summary>Whether the scenario can stop a majority, whose restart can outlast the session TTL.</summary>
    public bool StopsMajority { get; private init; }

    public static FailureScenario Named(string name) =>
        Failures.Concat(Changes).FirstOrDefault(scenario => scenario.Name == name) ?? throw new FormatException($"Unknown scenario '{name}'.");

    private static Task UpgradeAsync(InjectedFailure failure, TestMachine[] servers) =>
        OperatorProcedureRunner.RestartAsync(failure, servers, failure.Cluster.Options.UpgradeTo);

    // A replicated pair runs only its own scenarios, because the others would repeat those of a shared database.
    private static bool Any(FailureMatrixTopology deployment) => !deployment.IsReplicated;

    private static bool WithStandby(FailureMatrixTopology deployment) => deployment.IsReplicated;

    private static bool WithDatabase(FailureMatrixTopology deployment) => deployment.IsCoordinator && Any(deployment);

    private static bool WithOwnDatabase(FailureMatrixTopology deployment) => deployment.HasDatabasePerPeer;
}
