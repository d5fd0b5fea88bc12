using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Control;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Tests.Control;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests the grace period and its remedy in an application without HTTP endpoints.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed partial class GracePeriodRemedyTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Recovered = 3049;

    private static readonly TimeSpan LeaseTtl = TimeSpan.FromHours(12);

    private InstanceConnections? _connections;

    /// <param name="connections">The connection mode, or null for the application's own silo.</param>
    [Theory]
    [InlineData(InstanceConnections.Direct, false)]
    [InlineData(InstanceConnections.ThroughDatabase, true)]
    [InlineData(null, false)]
    public async Task A_long_lease_delays_only_leases_and_the_printed_command_ends_the_delay(InstanceConnections? connections, bool isStopped)
    {
        _connections = connections;
        IHost instance = await StartAsync();
        await (await Of(instance).Leases.AcquireAsync("nightly", "first", LeaseTtl, renews: false)).ReleaseAsync();
        await StopAsync(instance);
        // With a new data folder, rewriting this row makes the database look like a restored dump.
        await ExecuteAsync("UPDATE coordinator.cluster SET groups = groups");
        string folder = Directory.CreateDirectory(Path.Combine(Folder, "new")).FullName;
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder(folder: folder);
        builder.Logging.AddProvider(logs);
        instance = await StartAsync(builder);

        Match advice = Advice().Match(await logs.FirstAsync(Recovered).WaitAsync(WaitTimeout));
        DateTimeOffset EndOf(string grants) => DateTimeOffset.Parse(advice.Groups[grants].Value, CultureInfo.InvariantCulture);
        Assert.Equal(LeaseTtl - TimeSpan.FromMinutes(1), EndOf("leases") - EndOf("locks"));
        await UntilAsync(async () => await CheckAsync(instance) == HealthStatus.Degraded);
        if (isStopped)
        {
            await StopAsync(instance);
            Assert.Contains("grace period", (await RunAsync("why", "nightly")).Output, StringComparison.Ordinal);
            Assert.Equal(1, (await RunAsync("confirm-upgrade")).Code);
        }
        CoordctlResult status = await RunAsync("status");
        Assert.Contains(advice.Groups["command"].Value, status.Output + status.Error, StringComparison.Ordinal);

        CoordctlResult ended = await RunAsync(advice.Groups["command"].Value.Split(' '));

        TimingAssert.True(isStopped == ended.Error.Contains("No application instance responded", StringComparison.Ordinal), ended.ToString());
        Assert.True(ended.Code == 0, ended.Error);
        instance = isStopped ? await StartAsync(folder: folder) : instance;
        await (await Of(instance).Leases.AcquireAsync("nightly", "second", LeaseTtl, renews: false)).ReleaseAsync();
        await UntilAsync(async () => await CheckAsync(instance) == HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_remedy_creates_no_cluster_in_the_wrong_database()
    {
        CoordctlResult result = await RunAsync("end-hold-back", "--former-holders-stopped");

        Assert.Contains("contains no Coordinator cluster", result.Error, StringComparison.Ordinal);
        Assert.True(await IsTrueAsync("SELECT to_regnamespace('coordinator') IS NULL"));
    }

    [Theory]
    [InlineData("partition show orders --unowned")]
    [InlineData("job run-now nightly")]
    [InlineData("force-release orders --reason stuck")]
    [InlineData("config drop app/")]
    public void Other_remedies_accept_a_database(string command)
    {
        Assert.Empty(CommandLineApplication.Root.Parse($"{command} --database Host=db").Errors);
    }

    protected override void Register(IHostApplicationBuilder builder, string folder)
    {
        builder.Services.AddHealthChecks().AddCoordinator();
        if (_connections is { } connections)
        {
            builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, connections));
        }
        else
        {
            builder.UseOrleans(silo => silo.UseLocalhostClustering(FreePort.Find(), gatewayPort: 0)
                .UseCoordinator("shop", options => options with { DurabilityMarkerFolder = folder, Peers = 1 }));
        }
    }

    private static async Task<HealthStatus> CheckAsync(IHost instance) =>
        (await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["coordinator-ready"].Status;

    private Task<CoordctlResult> RunAsync(params string[] words) =>
        new CoordctlRunner("").RunAsync([.. words, "--database", ConnectionString, "--timeout", "60s"]);

    [GeneratedRegex(@"until (?<locks>[^,]+), and no leases until (?<leases>[^,]+),.* run coordctl (?<command>[^.]+)\.")]
    private static partial Regex Advice();
}
