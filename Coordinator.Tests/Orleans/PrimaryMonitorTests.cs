using System.Collections.Concurrent;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Makes a silo's status polls fail while Orleans' own probes succeed, so that only the monitor can declare the primary
/// dead.
/// </summary>
[Trait("Category", "Slow")]
public sealed class PrimaryMonitorTests(PostgresServer server) : SiloScenario(server)
{
    private readonly ConcurrentDictionary<SiloAddress, bool> _cutOff = [];
    private int _denials;

    [Fact]
    public async Task The_only_standby_replaces_an_unresponsive_primary()
    {
        TestSilo primary = await StartStandbysAsync(1), standby = Running.Single(silo => silo != primary);

        _cutOff[standby.Groups.Address] = true;

        await UntilAsync(() => Task.FromResult(IsDead(primary, standby) && standby.Group.Gateway.Leader() is not null), "the standby has taken over");
    }

    [Fact]
    public async Task One_of_two_standbys_needs_the_confirmation_of_the_other()
    {
        TestSilo primary = await StartStandbysAsync(2);
        TestSilo[] standbys = [.. Running.Where(silo => silo != primary)];

        _cutOff[standbys[0].Groups.Address] = true;
        await UntilAsync(() => Task.FromResult(Volatile.Read(ref _denials) >= 2), "the second standby has denied two requests");
        Assert.False(IsDead(primary, standbys[0]));

        _cutOff[standbys[1].Groups.Address] = true;
        await UntilAsync(() => Task.FromResult(IsDead(primary, standbys[0])), "the primary is declared dead");
    }

    protected override OrleansGroupOptions Options() => base.Options() with { Peers = 1, PrimaryProbeInterval = TimeSpan.FromSeconds(1) };

    protected override void Configure(ISiloBuilder silo) => silo.Services.AddSingleton<IOutgoingGrainCallFilter>(
        services => new Polls(this, services.GetRequiredService<ILocalSiloDetails>().SiloAddress));

    private static bool IsDead(TestSilo silo, TestSilo observer) => observer.Get<ISiloStatusOracle>().IsDeadSilo(silo.Groups.Address);

    /// <returns>The primary.</returns>
    private async Task<TestSilo> StartStandbysAsync(int count)
    {
        await ReadyAsync();
        for (int started = 0; started < count; started++)
            await StartAsync(Options());
        await ReadyAsync();
        return Running[0];
    }

    private sealed class Polls(PrimaryMonitorTests test, SiloAddress own) : IOutgoingGrainCallFilter
    {
        public async Task Invoke(IOutgoingGrainCallContext context)
        {
            if (context.MethodName == nameof(IPeersHereService.TellAsync) && test._cutOff.ContainsKey(own))
                throw new TimeoutException("The test drops this poll.");
            await context.Invoke();
            if (context.MethodName == nameof(IPeersHereService.IsUnresponsiveAsync) && context.Result is false)
                Interlocked.Increment(ref test._denials);
        }
    }
}
