using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Coordinator.Client.Orleans;
using Coordinator.Contracts.Orleans;
using Coordinator.Grains.Orleans;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Npgsql;
using Orleans;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>What a silo of an application gets with Coordinator, besides its services.</summary>
[SuppressMessage("Reliability", "CA1001", Justification = "The log holds nothing but lines.")]
public sealed class ApplicationSiloTests(PostgresServer server) : SiloScenario(server)
{
    private readonly NotedLog _log = new();
    private readonly NotedFailure _failure = new();
    private readonly LateCalls _lateCalls = new();
    private IReadOnlyList<ReadOnlyMemory<byte>> _secretKeys = [];

    private TestSilo Silo => Running[0];

    [Fact]
    public async Task No_balancing_of_the_applications_moves_a_grain_of_Coordinators()
    {
        await Silo.Groups.Founded.WaitAsync(Patience);
        GrainProperties[] grains = [.. Silo.Get<IClusterManifestProvider>().LocalGrainManifest.Grains
            .Where(grain => grain.Key.ToString()!.StartsWith("coordinator.", StringComparison.Ordinal)
                || grain.Key == GrainType.Create("account") || grain.Key == GrainType.Create("purse"))
            .Select(grain => grain.Value)];
        Assert.Equal(5, grains.Length);
        Assert.All(grains, grain => Assert.Contains(WellKnownGrainTypeProperties.Immovable, grain.Properties.Keys));
    }

    [Fact]
    public async Task However_much_its_grains_are_looked_for_it_takes_no_more_connections_than_the_page_says()
    {
        await ReadyAsync();
        PeerDirectory whereabouts = Silo.Get<PeerDirectory>();
        await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => whereabouts.ReadAsync(0))).WaitAsync(Patience);
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using var count = new NpgsqlCommand(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()", connection);
        // The pools keep what they have opened for minutes.
        Assert.InRange((long)(await count.ExecuteScalarAsync())!, 1, 16);
    }

    [Fact]
    public async Task The_other_silos_know_which_key_it_encrypts_secret_values_with()
    {
        _secretKeys = [new byte[32]];
        await StartAsync(Options());
        await UntilAsync(() => Task.FromResult(Silo.Groups.Gateways[0].SecretKeys().Count > 0), "the first silo has heard of it");
        Assert.Equal(SecretKey.IdOfFirst(_secretKeys), Assert.Single(Silo.Groups.Gateways[0].SecretKeys()).Key);
        Assert.Empty(Running[1].Groups.Gateways[0].SecretKeys());
    }

    [Fact]
    public async Task The_catalogue_knows_after_a_restart_what_it_has_stored()
    {
        IGroupCatalogueGrain catalogue = Silo.Grains.GetGrain<IGroupCatalogueGrain>(0);
        byte[]? told = null;
        await UntilAsync(async () => (told = await catalogue.GetAsync()) is not null, "it was told");
        await StopAsync(Silo);
        await StartAsync(Options());
        Assert.Equal(told, await Silo.Grains.GetGrain<IGroupCatalogueGrain>(0).GetAsync().WaitAsync(Patience));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(300)]
    public async Task A_silo_that_starts_is_used_and_stops_logs_nothing_above_info(int lastCallsLateMs)
    {
        await ReadyAsync();
        await Silo.Grains.GetGrain<IAccountGrain>("a").DepositAsync(5).WaitAsync(Patience);
        await Silo.Grains.GetCoordinator().Configuration.PutAsync("a", "b").WaitAsync(Patience);
        _lateCalls.Delay = TimeSpan.FromMilliseconds(lastCallsLateMs);
        // Its answer is of no interest: it is there to be on its way.
        Silo.Grains.GetCoordinator().Configuration.PutAsync("a", "c").Ignore();
        await _lateCalls.Begun.Task.WaitAsync(Patience);
        await StopAsync(Silo);
        Assert.Equal(0, _lateCalls.AfterTheEnd);
        Assert.True(_log.AboveInfo.IsEmpty, string.Join('\n', _log.AboveInfo));
    }

    [Fact]
    public async Task A_silo_that_the_others_have_declared_dead_is_not_ready_and_says_why()
    {
        await ReadyAsync();
        TestSilo other = await StartAsync(Options());
        Assert.True(await other.Get<IClusterMembershipService>().TryKill(Silo.Groups.Address).WaitAsync(Patience));
        await _failure.Told.Task.WaitAsync(Patience);
        // Orleans tells of it before its own status says so.
        await UntilAsync(() => Task.FromResult(Silo.Get<ISiloStatusOracle>().CurrentStatus == global::Orleans.Runtime.SiloStatus.Dead), "it knows");
        Assert.False(Silo.Groups.IsReady);
        Assert.Contains("declared this one dead", Silo.Groups.Gateways[0].GetStatus().Notice, StringComparison.Ordinal);
        Assert.True(other.Get<ISiloStatusOracle>().CurrentStatus == global::Orleans.Runtime.SiloStatus.Active);
    }

    protected override void Configure(ISiloBuilder silo)
    {
        silo.Services.Configure<HttpInterfaceOptions>(clients => clients.SecretKeys = _secretKeys);
        silo.Services.AddLogging(logging => logging.AddProvider(_log));
        silo.Services.AddSingleton<IOutgoingGrainCallFilter>(services => _lateCalls.Of(services));
        // Orleans' own ends the process, which is that of the tests.
        silo.Services.AddSingleton<IFatalErrorHandler>(_failure);
    }

    /// <summary>Holds the calls of connections back, as a busy machine does.</summary>
    private sealed class LateCalls : IOutgoingGrainCallFilter
    {
        private IServiceProvider? _services;
        private ISiloStatusOracle? _silo;
        private int _afterTheEnd;

        /// <summary>Null: not yet.</summary>
        public TimeSpan? Delay { get; set; }

        public TaskCompletionSource Begun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Those that left, or had not yet, when the silo had said that it stops.</summary>
        public int AfterTheEnd => _afterTheEnd;

        public LateCalls Of(IServiceProvider services)
        {
            _services = services;
            return this;
        }

        public async Task Invoke(IOutgoingGrainCallContext context)
        {
            if (Delay is { } delay && context.InterfaceMethod.DeclaringType == typeof(IConnectionGrain))
            {
                _silo ??= _services!.GetRequiredService<ISiloStatusOracle>();
                Interlocked.Increment(ref _afterTheEnd);
                Begun.TrySetResult();
                await Task.Delay(delay);
                if (_silo.CurrentStatus == global::Orleans.Runtime.SiloStatus.Active)
                    Interlocked.Decrement(ref _afterTheEnd);
            }
            await context.Invoke();
        }
    }

    private sealed class NotedFailure : IFatalErrorHandler
    {
        public TaskCompletionSource Told { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null) =>
            Told.TrySetResult();
    }

    private sealed class NotedLog : ILoggerProvider
    {
        private readonly ConcurrentQueue<string> _entries = [];

        public ConcurrentQueue<string> AboveInfo => _entries;

        // Of the heap's kind and of a slow machine Orleans warns on its own account.
        public ILogger CreateLogger(string categoryName) => new Noting(
            categoryName, categoryName is "Orleans.Runtime.Silo" or "Orleans.Runtime.Watchdog" or "Polly" ? null : _entries);

        public void Dispose()
        {
        }

        private sealed class Noting(string category, ConcurrentQueue<string>? entries) : ILogger
        {
            public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

            public bool IsEnabled(LogLevel logLevel) => logLevel > LogLevel.Information;

            public void Log<TState>(
                LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
            {
                // That a stage of a stop or a call took long, and that a leader stood still or heard nothing, are words on the machine.
                if (IsEnabled(logLevel) && eventId.Id is not (100452 or 101215 or 3010 or 3012))
                    entries?.Enqueue($"{logLevel} {category}[{eventId.Id}] {formatter(state, exception)} {exception?.GetType().Name}");
            }
        }
    }
}
