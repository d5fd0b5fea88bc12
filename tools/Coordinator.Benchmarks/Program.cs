using Coordinator.Benchmarks;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.Benchmarks.Log;
using Coordinator.Benchmarks.Micro;
using Coordinator.Benchmarks.Rights;

return args switch
{
    ["compare", .. string[] rest] => await CompareCommand.RunAsync(rest),
    ["smoke", .. string[] rest] => await SmokeBenchmark.RunAsync(rest),
    ["stages", .. string[] rest] => await StagesBenchmark.RunAsync(rest),
    ["raft", .. string[] rest] => RaftBenchmark.Run(rest),
    ["links", .. string[] rest] => await LinkBenchmark.RunAsync(rest),
    ["idle", .. string[] rest] => await IdleBenchmark.RunAsync(rest),
    ["log", .. string[] rest] => await LogBenchmark.RunAsync(rest),
    ["state", .. string[] rest] => StateBenchmark.Run(rest),
    ["fill", .. string[] rest] => await FillBenchmark.RunAsync(rest),
    ["failover", .. string[] rest] => await FailoverBenchmark.RunAsync(rest),
    ["rights", .. string[] rest] => await RightsBenchmark.RunAsync(rest),
    ["fairness", .. string[] rest] => await FairnessBenchmark.RunAsync(rest),
    ["locks", .. string[] rest] => await LocksBenchmark.RunAsync(rest),
    [LockApplication.Command, .. string[] rest] => await LockApplication.RunAsync(rest),
    ["instances", .. string[] rest] => await InstancesBenchmark.RunAsync(rest),
    ["micro"] => MicroCommand.Run(),
    _ => Usage(),
};

static int Usage()
{
    Console.Error.WriteLine("""
        Coordinator.Benchmarks: figures, measured side by side in one run.

          compare [OPTION VALUE]...                three silos of each host beside three members of etcd, and beside PostgreSQL
                                                   alone: see docs/performance.md
          smoke [--seconds N] [--listen ADDRESS]   acquire+release and put with 1 and 100 workers, through the client, against
                                                   a silo of its own (or the one at ADDRESS): rate, p50 and p99
          stages [--seconds N]                     where the time of a put goes in three silos of the Orleans host, with 1 and 100 workers:
                                                   stages, messages, hand-overs between threads, and switches of the processor
          raft [--seconds N]                       the bare core in memory: three nodes, 128-byte entries, batches beside the
                                                   naive one-at-a-time loop
          links [--seconds N]                      one link between two silos over loopback: heartbeats, and appends of 128
                                                   bytes and of 64 KiB
          idle [--groups N] [--seconds N]          three silos in which nothing happens, with one group and with N (default
                                                   1000): processor time and memory
          log [--entries N]                        bare fenced appends on three PostgreSQL servers, beside one group of three peers on them
                                                   that is given N entries (default 10000000), and the size of its tables
          state [--keys N]                         one peer's state in memory, with N keys (default 1000000), a tenth as many locks
                                                   and a hundredth as many sessions, and with a tenth and a hundredth of all:
                                                   memory, time for a change, and how long a snapshot stops the peer
          fill [--keys N]                          a silo alone that is given N keys (default 1000000), a tenth as many held locks and a
                                                   hundredth as many sessions, beside a tenth of all and beside nothing: memory, the longest
                                                   wait for a write meanwhile, and the time of a restart
          failover [--rounds N]                    the leader killed, and silent, N times each (default 5), in three silos of each host and
                                                   three members of etcd: the longest time without an acknowledged write
          rights [--host NAME] [--with WHAT]       locks and puts on three silos with TLS, with rights, or with both (default), beside three
                                                   open ones that are alike otherwise, of the orleans (default) or cluster host
          fairness [--host NAME]                   what nine tenants notice of a tenth that asks a hundred times its share, with a quota and
                                                   without, on the orleans (default) or cluster host
          locks [--rounds N]                       the same lock by DistributedLock.Postgres, by an application's own instances and by three silos:
                                                   rate, connections, memory, and what is left of it when something dies; N rounds (default 5)
          instances [--seconds N]                  locks of an application's second instance, which calls the first one directly, and asks it
                                                   through the database
          micro                                    single operations of the core in memory, by BenchmarkDotNet: time and
                                                   allocated bytes
        """);
    return 2;
}
