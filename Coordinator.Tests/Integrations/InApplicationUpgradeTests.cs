using Coordinator.Grains;
using Coordinator.Replica.State;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations;

/// <summary>Tests how an application learns that its cluster waits for the confirmation of an upgrade.</summary>
public sealed class InApplicationUpgradeTests
{
    [Theory]
    [InlineData(FeatureLevels.KnownBefore, 1)]
    [InlineData(FeatureLevels.Known, 0)]
    public async Task An_unconfirmed_upgrade_is_logged_once(int level, int expected)
    {
        using EventCounter log = new(4509);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", "Host=127.0.0.1;Database=never_opened")]);
        builder.AddCoordinator("shop");
        builder.Logging.AddProvider(log);
        using IHost application = builder.Build();
        await using GatewayAtLevel gateway = new(level);
        await using HostOf host = new(gateway);
        InstanceAvailabilityTracker availability = application.Services.GetRequiredService<InstanceAvailabilityTracker>();
        RunningSiloHost stopping = new(host, host.Bootstrapped, new(), Address: null, new CancellationToken(canceled: true));

        await availability.FollowAsync(stopping, database: null!);
        await availability.FollowAsync(stopping, database: null!);

        Assert.Equal(expected, log.Count);
    }

    private sealed class GatewayAtLevel(int level) : GroupGateway
    {
        internal override int? KnownFeatureLevel => level;
    }

    private sealed class HostOf(GroupGateway group) : SiloHost
    {
        public override bool IsReady => true;

        public override IReadOnlyList<GroupGateway> Groups => [group];

        public override Task<Guid> Bootstrapped => Task.FromResult(Guid.Empty);

        protected override string SiloId => "a";

        public override ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }

    private sealed class EventCounter(int id) : ILoggerProvider, ILogger
    {
        public int Count { get; private set; }

        public ILogger CreateLogger(string categoryName) => this;

        public void Dispose()
        {
        }

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Count += eventId.Id == id ? 1 : 0;
    }
}
