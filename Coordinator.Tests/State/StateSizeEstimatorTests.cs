using Coordinator.Contracts;

namespace Coordinator.Tests.State;

/// <summary>Tests the size estimate that the leader maintains for a group without writing a snapshot.</summary>
public sealed class StateSizeEstimatorTests
{
    private readonly StateGroup _group = new();

    [Fact]
    public void The_estimated_state_size_is_close_to_the_snapshot_size_and_drops_to_zero_when_all_sessions_end()
    {
        int empty = _group.Snapshot().Length;
        string name = new('n', 200);
        List<long> sessions = [];
        for (int i = 0; i < 20; i++)
        {
            long session = _group.Create(metadata: $"{i}{name}");
            sessions.Add(session);
            for (int request = 1; request <= 20; request++)
                _group.Acquire(session, $"{name}{request % 15}", wait: StateGroup.Unbounded, request: request);
            _group.Acquire(session, new AcquireLock { Kind = HoldingKind.Election, Name = $"{name}{i}" });
            _group.Apply(new Command
            {
                SessionId = session,
                Proclaim = new Proclaim { Name = $"{name}{i}", Value = new string('v', 500) },
            });
            _group.Apply(new Command { AcquireLease = new AcquireLease { Name = $"{name}{i}", TtlUs = 10 * StateGroup.Second, Owner = name } });
        }

        int taken = _group.Snapshot().Length - empty;
        Assert.InRange(_group.State.Bytes, taken * 0.8, taken * 1.3);
        Assert.Equal(_group.State.Bytes, _group.Copy().State.Bytes);

        foreach (long session in sessions)
            _group.End(session);
        _group.Advance(20 * StateGroup.Second);
        Assert.Equal(0, _group.State.Bytes);
    }

    [Fact]
    public void The_estimated_state_size_includes_jobs_with_their_runs_and_registered_sessions()
    {
        var jobs = new JobGroup(_group);
        List<long> sessions = [.. Enumerable.Range(0, 30).Select(_ => jobs.Create())];
        (int empty, long before) = (_group.Snapshot().Length, _group.State.Bytes);
        foreach (long session in sessions)
            jobs.Put(session, new string('s', 300));
        for (int run = 1; run <= 12; run++)
        {
            jobs.Run(sessions[0], 2_000_000 + run);
            jobs.End(sessions[0], RunOutcome.Failed, message: new string('m', 200));
        }
        jobs.Run(sessions[0], 3_000_000);

        int taken = _group.Snapshot().Length - empty;
        Assert.InRange(_group.State.Bytes - before, taken * 0.8, taken * 1.3);
        Assert.Equal(_group.State.Bytes, _group.Copy().State.Bytes);

        sessions.ForEach(session => _group.End(session));
        jobs.Change(JobChange.Remove);
        Assert.Equal(0, _group.State.Bytes);
    }

    [Fact]
    public void The_configuration_size_includes_the_name_of_the_identity_that_wrote_each_key()
    {
        string writer = new('w', 1000);
        _group.Apply(new Command { PutConfig = new PutConfig { Key = "a" }, Identity = new Identity { Name = writer } });
        // The first 256 characters are also stored as the author.
        Assert.InRange(_group.State.ConfigurationBytes, 1256, 1356);
        _group.Delete("a");
        Assert.Equal(0, _group.State.ConfigurationBytes);
    }
}
