using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>
/// Runs a service and a job for each tenant on three instances through a random sequence of events. Every partition and
/// due run must be running or reported, and the counts must stay near even. COORDINATOR_WORK_SEEDS sets the number of
/// seeds.
/// </summary>
[Trait("Category", "Slow")]
public sealed class BackgroundWorkPropertyTests : JobTest
{
    private const string Service = "tenants/sync";

    private readonly Tenants _tenants = new([.. Enumerable.Range(0, 18).Select(number => $"t{number}")]);
    private readonly ConcurrentDictionary<PartitionHandle, int> _running = new();
    private readonly ConcurrentDictionary<PartitionHandle, bool> _grants = new();
    private readonly JobInstance[] _instances = new JobInstance[3];
    private (int Instance, Task Until) _hang = (-1, Task.CompletedTask);
    private Func<int, string, bool> _fails = (_, _) => false;
    private int _signUps;

    public static TheoryData<int> Seeds => [.. TestSeeds.FromSet(0, TestRunSize.Of("COORDINATOR_WORK_SEEDS", everyday: 1))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Work_runs_or_is_reported_and_stays_evenly_spread(int seed)
    {
        Random random = new(seed);
        Work.Do = (run, _) => _fails(-1, run.Partition!) ? throw new IOException() : Task.CompletedTask;
        for (int i = 0; i < _instances.Length; i++)
            await StartInstanceAsync(i);
        await PassAsync(10);
        Func<Random, Task>[] events = [DeployAsync, HangAsync, FailDependencyAsync, FailTenantAsync, FailInstanceAsync];
        random.Shuffle(events);
        foreach (Func<Random, Task> happen in events)
        {
            _tenants.Names = [.. _tenants.Names.Skip(random.Next(3)), $"new{_signUps++}"];
            await PassAsync(30);
            if (random.Next(2) == 0)
                _tenants.Query = _ => throw new IOException();
            await happen(random);
            await AssertRunningOrReportedAsync();

            (_fails, _tenants.Query) = ((_, _) => false, null);
            // The longest quarantine is 16 times MaxRetryDelay.
            for (int waited = 0; waited < 240 && (waited == 0 || await ProblemsAsync() != ""); waited += 10)
                await PassAsync(10);
            await PassAsync(10);
            Assert.Equal("", await ProblemsAsync());
            AssertAllRunning();
            Assert.InRange(await SpreadAsync(), 0, 1);
        }
        Assert.Distinct(Work.Runs.Select(run => (run.Name, run.ScheduledFor, run.Attempt)));
    }

    private async Task DeployAsync(Random random)
    {
        _tenants.Query = _ => throw new IOException();
        for (int i = 0; i < _instances.Length; i++)
        {
            await (random.Next(3) == 0 ? _instances[i].KillAsync() : _instances[i].DisposeAsync().AsTask());
            await StartInstanceAsync(i);
            await PassAsync(random.Next(8));
        }
        await PassAsync(60);
        AssertAllRunning();
    }

    private async Task HangAsync(Random random)
    {
        TaskCompletionSource returns = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _hang = (random.Next(_instances.Length), returns.Task);
        try
        {
            Cluster.Disconnect(_instances[_hang.Instance].Client);
            await PassAsync(random.Next(20, 40));
            Cluster.Reconnect(_instances[_hang.Instance].Client);
            await PassAsync(40);
            AssertAllRunning();
            Assert.Contains("although they were canceled", await ProblemsAsync(), StringComparison.Ordinal);
        }
        finally
        {
            returns.SetResult();
        }
    }

    private async Task FailDependencyAsync(Random random)
    {
        int grants = _grants.Count;
        // The instances notice the start and the end of the outage at different times.
        DateTimeOffset[] from = [.. Enumerable.Range(0, 4).Select(_ => Cluster.Time.GetUtcNow().AddSeconds(random.Next(6)))];
        _fails = (instance, _) => (Cluster.Time.GetUtcNow() - from[instance + 1]).TotalSeconds is >= 0 and < 60;
        for (int step = 1; step <= 10; step++)
        {
            await PassAsync(10);
            Assert.InRange(await SpreadAsync(), 0, 5);
            if (step == 5)
                await AssertRunningOrReportedAsync();
        }
        Assert.InRange(_grants.Count - grants, 0, 12);
    }

    private async Task FailTenantAsync(Random random)
    {
        string failing = _tenants.Names[random.Next(_tenants.Names.Length)];
        int grants = _grants.Keys.Count(grant => grant.Name != failing);
        _fails = (_, tenant) => tenant == failing;
        await PassAsync(random.Next(90, 120));
        Assert.InRange(_grants.Keys.Count(grant => grant.Name != failing) - grants, 0, 1);
    }

    private async Task FailInstanceAsync(Random random)
    {
        int broken = random.Next(_instances.Length);
        _fails = (instance, _) => instance == broken;
        await PassAsync(10);
        for (int waited = 0; waited < 120 && Running().Length < _tenants.Names.Length; waited++)
            await PassAsync(1);
        AssertAllRunning();
    }

    private void AssertAllRunning() => Assert.Equal(_tenants.Names.Order(), Running());

    private async Task AssertRunningOrReportedAsync()
    {
        string problems = await ProblemsAsync();
        Assert.Distinct(Running());
        Assert.Empty(Running().Except(_tenants.Names));
        if (Running().Length < _tenants.Names.Length)
            Assert.Contains("Partitions that recently failed", problems, StringComparison.Ordinal);
        DateTimeOffset recently = Cluster.Time.GetUtcNow() - TimeSpan.FromSeconds(32);
        Assert.All(_tenants.Names, tenant => Assert.True(
            Work.Runs.Any(run => run.Partition == tenant && run.ScheduledFor >= recently) || problems.Contains($"{Name}/{tenant}\"", StringComparison.Ordinal),
            $"The job of {tenant} neither ran nor is reported: {problems}"));
    }

    private string[] Running() => [.. _running.Keys.Where(partition => partition.IsHeld).Select(partition => partition.Name).Order()];

    private async Task<int> SpreadAsync()
    {
        IReadOnlyList<PartitionMemberDescription> members = (await _instances[0].Client.Partitions.DescribeAsync(Service))!.Members;
        return members.Max(member => member.Owned) - members.Min(member => member.Owned);
    }

    private async Task<string> ProblemsAsync() => string.Concat(
        from report in await Task.WhenAll(_instances.Select(instance => instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()))
        from entry in report.Entries.Values
        where entry.Status != HealthStatus.Healthy
        select entry.Description);

    private Task PassAsync(int seconds) => Cluster.AdvanceAsync(TimeSpan.FromSeconds(seconds));

    private async Task StartInstanceAsync(int instance) => _instances[instance] = await StartWithAsync($"i{instance}", services => services
        .AddHealthChecks().AddCoordinatorPartitions().Services.AddSingleton(_tenants)
        .AddSingleton<Func<PartitionHandle, CancellationToken, Task>>((partition, stopping) => WorkAsync(instance, partition, stopping))
        .AddPartitionedService<PartitionedServiceTests.Working>(Service, options =>
        {
            (options.PartitionRefreshInterval, options.MaxRetryDelay) = (TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(10));
            options.UsePartitionSource<TenantSource>();
        })
        .AddScheduledJob<WorkingJob>(Name, job =>
        {
            (job.Schedule, job.PartitionRefreshInterval) = ("30s", TimeSpan.FromSeconds(10));
            job.UsePartitionSource<TenantSource>();
        }));

    private async Task WorkAsync(int instance, PartitionHandle partition, CancellationToken stopping)
    {
        (_running[partition], _grants[partition]) = (instance, true);
        try
        {
            while (!_fails(instance, partition.Name))
                await Task.Delay(TimeSpan.FromSeconds(3), Cluster.Time, stopping);
            throw new IOException();
        }
        finally
        {
            if (_hang.Instance == instance)
                await _hang.Until;
            _running.TryRemove(partition, out _);
        }
    }
}
