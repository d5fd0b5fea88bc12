using Coordinator.Benchmarks;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Footprint;
using Coordinator.Benchmarks.Locks;
using Coordinator.Benchmarks.Log;
using Coordinator.Benchmarks.Matrix;
using Coordinator.Benchmarks.Matrix.Zones;
using Coordinator.Benchmarks.Memory;
using Coordinator.Benchmarks.Micro;
using Coordinator.Benchmarks.NetworkDelay;
using Coordinator.Benchmarks.OldTransaction;
using Coordinator.Benchmarks.Partitions;
using Coordinator.Benchmarks.Security;
using Coordinator.Benchmarks.Soak;
using Coordinator.Benchmarks.Takeover;

return args switch
{
    ["compare", "chart", .. string[] rest] => RatioChartCommand.Run(rest),
    ["compare", "idle", .. string[] rest] => await IdleComparison.RunAsync(rest),
    ["compare", .. string[] rest] => await CompareCommand.RunAsync(rest),
    ["delayed", .. string[] rest] => await NetworkDelayCommand.RunAsync(rest),
    ["smoke", .. string[] rest] => await SmokeBenchmark.RunAsync(rest),
    ["stages", .. string[] rest] => await WriteStagesBenchmark.RunAsync(rest),
    ["raft", .. string[] rest] => RaftBenchmark.Run(rest),
    ["links", .. string[] rest] => await SiloLinkBenchmark.RunAsync(rest),
    ["idle", .. string[] rest] => await IdleBenchmark.RunAsync(rest),
    ["log", .. string[] rest] => await RaftLogStorageBenchmark.RunAsync(rest),
    ["state", .. string[] rest] => StateMachineBenchmark.Run(rest),
    ["old-transaction", .. string[] rest] => await OldTransactionBenchmark.RunAsync(rest),
    ["fill", "reload", .. string[] rest] => await ReloadBenchmark.RunAsync(rest),
    ["fill", .. string[] rest] => await LargeStateBenchmark.RunAsync(rest),
    ["memory", .. string[] rest] => await StopSignals.RunAsync(stopping => MemoryBenchmark.RunAsync(rest, stopping)),
    [MemoryBenchmarkApp.Command, .. string[] rest] => await MemoryBenchmarkApp.RunAsync(rest),
    ["failover", .. string[] rest] => await FailoverBenchmark.RunAsync(rest),
    ["restart", .. string[] rest] => await RestartBenchmark.RunAsync(rest),
    ["matrix", .. string[] rest] => await FailureMatrixCommand.RunAsync(rest),
    [FailureMatrixRunner.Command, .. string[] rest] => await FailureMatrixRunner.RunAsync(rest),
    [FailureMatrixApp.Command, .. string[] rest] => await FailureMatrixApp.RunAsync(rest),
    [ZoneCallerApp.Command, .. string[] rest] => await ZoneCallerApp.RunAsync(rest),
    [OverloadGenerator.Command, .. string[] rest] => await OverloadGenerator.RunAsync(rest),
    ["rights", .. string[] rest] => await SecurityBenchmark.RunAsync(rest),
    ["fairness", .. string[] rest] => await FairnessBenchmark.RunAsync(rest),
    ["locks", .. string[] rest] => await LockComparisonBenchmark.RunAsync(rest),
    [LockBenchmarkApp.Command, .. string[] rest] => await LockBenchmarkApp.RunAsync(rest),
    ["takeover", .. string[] rest] => await TakeoverBenchmark.RunAsync(rest),
    ["containers", .. string[] rest] => await ContainerBenchmark.RunAsync(rest),
    ["busy-client", .. string[] rest] => await BusyClientBenchmark.RunAsync(rest),
    ["burst", .. string[] rest] => await BurstBenchmark.RunAsync(rest),
    [ContainerBenchmarkApp.Command, .. string[] rest] => ContainerBenchmarkApp.Run(rest),
    [TakeoverBenchmarkApp.Command, .. string[] rest] => TakeoverBenchmarkApp.Run(rest),
    ["lost-silo"] => await LostSiloBenchmark.RunAsync(),
    ["starved-silo"] => await StarvedSiloBenchmark.RunAsync(),
    [StarvedSiloBenchmark.SiloCommand, .. string[] rest] => StarvedSiloBenchmark.RunSilo(rest),
    ["snapshots", .. string[] rest] => await SnapshotCostBenchmark.RunAsync(rest),
    ["footprint", "start", .. string[] rest] => await StartupCostBenchmark.RunAsync(rest),
    ["footprint", .. string[] rest] => await FootprintBenchmark.RunAsync(rest),
    [FootprintBenchmarkApp.Command, .. string[] rest] => await FootprintBenchmarkApp.RunAsync(rest),
    [FirstResponseBenchmarkApp.Command, .. string[] rest] => await FirstResponseBenchmarkApp.RunAsync(rest),
    ["partitions", .. string[] rest] => await PartitionsBenchmark.RunAsync(rest),
    [PartitionsBenchmarkApp.Command, .. string[] rest] => await PartitionsBenchmarkApp.RunAsync(rest),
    ["instances", .. string[] rest] => await InApplicationBenchmark.RunAsync(rest),
    ["grains", .. string[] rest] => await GrainApiBenchmark.RunAsync(rest),
    ["soak", .. string[] rest] => await SoakBenchmark.RunAsync(rest),
    [SoakBenchmarkApp.Command, .. string[] rest] => await SoakBenchmarkApp.RunAsync(rest),
    ["micro"] => MicrobenchmarkCommand.Run(),
    _ => Usage(),
};

static int Usage()
{
    Console.Error.WriteLine("""
        Coordinator.Benchmarks: side-by-side measurements in one run.

          compare [OPTION VALUE]...                compare three silos of each host with etcd, ZooKeeper and plain
                                                   PostgreSQL; see tools/Coordinator.Benchmarks/README.md
          compare chart JSON SVG                   draw the ratios to etcd in a report that compare --json has saved
          delayed compare|locks [OPTION VALUE]...  the same benchmark with 1 ms added to every TCP round trip; requires root
          smoke [--seconds N] [--listen ADDRESS]   rate, p50 and p99 of acquire+release and put with 1 and 100 workers, through
                                                   the client, against a new silo (or the one at ADDRESS)
          stages [--seconds N]                     latency breakdown of a put on three Orleans silos, with 1 and 100 workers:
                                                   stages, messages, thread handoffs and context switches
          raft [--seconds N]                       the Raft core in memory with three nodes and 128-byte entries, batched and
                                                   one entry at a time
          compare idle [--rest N] [--seconds N] [--etcd FILE]
                                                   CPU time of three idle servers and their databases, alongside etcd, after a rest (default 60 s each)
          links [--seconds N]                      one loopback link between two silos: heartbeats, and appends of 128 bytes
                                                   and 64 KiB
          idle [--groups N] [--seconds N]          CPU time and memory of three idle silos, with one group and with N groups
                                                   (default 1000)
          log [--entries N]                        raw fenced appends on three PostgreSQL servers, compared with a group of three peers
                                                   that writes N entries (default 10000000), and the size of its tables
          state [--keys N]                         memory, time per change and snapshot pause of one peer's state with N keys
                                                   (default 1000000), N/10 locks and N/100 sessions, and at 10% and 1% of that
                                                   size
          fill [--keys N]                          memory, longest write latency and restart time of a single silo that is filled with
                                                   N keys (default 1000000), N/10 held locks and N/100 sessions, compared with 10% of
                                                   that size and with an empty silo; --baseline FOLDER only compares the full silo with
                                                   that of another build
          fill reload [--keys N]                   how long that silo reloads its state after a failed write, with N keys (default
                                                   1000000), and with 10% and 1% of that size
          memory [HOST] [HEAP]... [RESOURCE]...    fills each resource of a server and an application until it is rejected, with heaps of
                                                   384 and 3072 MiB, and checks a holder's lock and a restart; exits with 1 after a failure
          old-transaction [--minutes N]            pages that heartbeats and other periodic statements read in a new database, and under
                                                   a snapshot that is N minutes old (default 60), next to the statements of version 0.4.0
          failover [--rounds N]                    longest time without an acknowledged write when the leader is killed or frozen,
                                                   N times each (default 5), for three silos of each host and three etcd members
          restart [--rounds N]                     time to the first new lock after a restart of the default server, and whether a held
                                                   lock survives; N rounds (default 5); --baseline FOLDER adds another build's server
          matrix DEPLOYMENTS [SCENARIO]...         safety and availability while machines, links and databases fail; without arguments,
                                                   lists the deployments, scenarios and options
          rights [--host NAME] [--with WHAT]       locks and puts on three silos with TLS, access control or both (default), compared with
                                                   three unsecured silos, on the orleans (default) or cluster host
          fairness [--host NAME]                   effect on nine tenants of a tenth that sends 100 times its share, with and without a
                                                   quota, on the orleans (default) or cluster host
          locks [--rounds N]                       the same lock with DistributedLock.Postgres, inside the application and on three silos:
                                                   rate, connections, memory and behavior under failures; N rounds (default 5);
                                                   --baseline FOLDER only compares in-application locks with another build of this program
          takeover [ROW]... [--rounds N]           effect of a killed, paused or starved application instance on another instance's
                                                   locks; N rounds (default 3); rows, or prefixes of them: kill-standby, kill-primary,
                                                   starve, half-core, ttl2-kill, ttl2-pause, ttl3-kill and ttl3-pause
          containers [ROW]... [--rounds N]         takeovers of an aged cluster among instances with a CPU limit; N rounds (default 5); rows
                                                   are empty, orders, computing, stop, settings and blue-green, with -direct or -through;
                                                   --baseline FOLDER adds another build of this program
          burst [ROW]... [--rounds N]              whether an instance with a CPU limit keeps its locks while it requests 150000 more; N rounds
                                                   (default 2); rows are direct and through, with -primary or -other; --baseline FOLDER adds
                                                   another build of this program
          busy-client [--rounds N]                 one remote client that is disposed with 3000 leases, has 5000 callers for three locks,
                                                   or opens 1700 sessions; N rounds (default 5); --baseline FOLDER uses another build's server
          lost-silo                                whether an application's healthy silos keep their locks when another silo stops responding
          starved-silo                             how long one of an application's three silos can block its thread pool and keep its lock
          snapshots [--rounds N]                   WAL of 100000 in-application locks with no settings, a full history or 20 MB, and N takeovers
                                                   (default 3) with the longest log; --baseline FOLDER adds another build of this program
          footprint start [--rounds N]             CPU time to an application's first HTTP response and first lock, in N rounds (default 5);
                                                   each --baseline FOLDER adds another build of this program
          footprint [--seconds N]                  connections, statements, spans, CPU, memory and restart time of an application with
                                                   AddCoordinator and with DistributedLock.Postgres, idle for N seconds (default 60);
                                                   --baseline FOLDER adds another build of this program
          partitions [SYSTEM]... [COUNT]...        coverage, moves and overlaps of five instances in a cold start, a join, a kill and a
                                                   rolling deployment, for coordinator and wolverine, with 64 and 10000 partitions
          instances [--seconds N]                  lock latency on an application's second instance, with direct connections and
                                                   through the database
          grains [--seconds N]                     rate of the lock grain and of the client in an application's silo, with 1 and 100 workers
          grains names [--seconds N]               CPU time of the lock grain with repeated and new names, and the memory left after N seconds
          soak DEPLOYMENT [--minutes N]            memory, threads, handles, table sizes, WAL rate and latency during N minutes (default 60)
                                                   of mixed load, for in-application or servers, and the database cost of idling and locks
          micro                                    time and allocations of single core operations in memory, measured with
                                                   BenchmarkDotNet
        """);
    return 2;
}
