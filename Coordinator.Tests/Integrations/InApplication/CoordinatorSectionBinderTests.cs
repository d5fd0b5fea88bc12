using System.Net;
using System.Net.Sockets;
using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Server.Instances;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests the options that an application instance reads from its configuration.</summary>
public sealed class CoordinatorSectionBinderTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Ignored = 4524;

    [Fact]
    public async Task Unusable_values_and_a_mode_that_conflicts_with_code_cause_only_warnings()
    {
        HostApplicationBuilder first = Builder();
        first.Services.Configure<InstanceOptions>(options => options.UseConnections(InstanceConnections.Direct));
        await PutAsync(await StartAsync(first), "1");
        using TcpListener used = new(IPAddress.Loopback, 0);
        used.Start();
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        string[] settings =
        [
            "Connections=throughdatabase", $"Port={((IPEndPoint)used.LocalEndpoint).Port}", "SessionTtl=1ms", "DriftMargin=30", "Address=http://shop",
            "Endpoints=none",
        ];
        builder.Configuration.AddCommandLine([.. settings.Select(setting => $"Coordinator:{setting}")]);

        await PutAsync(await StartAsync(builder), "2");

        Assert.False(await IsThroughDatabaseAsync());
        Assert.InRange(logs.CountOf(Ignored), settings.Length, 2 * settings.Length);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task The_configuration_selects_the_mode_of_a_new_cluster_and_code_switches_it()
    {
        HostApplicationBuilder first = Builder(), second = Builder();
        first.Configuration["Coordinator:Connections"] = second.Configuration["Coordinator:Connections"] = "ThroughDatabase";
        second.Services.Configure<InstanceOptions>(options => options.UseConnections(options.Connections));
        IHost instance = await StartAsync(first);
        await PutAsync(instance, "1");
        Assert.True(await IsThroughDatabaseAsync());
        await StopAsync(instance);

        await PutAsync(await StartAsync(second), "2");

        Assert.False(await IsThroughDatabaseAsync());
    }

    [Theory]
    [InlineData("Coordinator:SessionTtl=00:00:02")]
    [InlineData("Coordinator:DriftMargin=00:00:01")]
    public void A_configured_value_that_conflicts_with_code_causes_only_a_warning(string setting)
    {
        using NotedLogs logs = new();
        CoordinatorClientOptions options = new() { SessionTtl = TimeSpan.FromSeconds(2), DriftMargin = TimeSpan.FromSeconds(1) };

        new CoordinatorSectionBinder(new ConfigurationBuilder().AddCommandLine([setting]).Build()).ResolveConflicts(options, logs);

        Assert.InRange(options.DriftMargin, TimeSpan.Zero, options.SessionTtl / 4);
        Assert.Equal(1, logs.CountOf(Ignored));
    }

    [Fact]
    public void A_marker_outside_the_chosen_folder_causes_a_warning()
    {
        string chosen = Path.Combine(Folder, "chosen"), previous = Path.Combine(Folder, "previous");
        Directory.CreateDirectory(Path.Combine(previous, "witness"));
        using NotedLogs logs = new();

        Assert.Equal(previous, InstanceFolderResolver.Choose(new(), [previous, chosen], logs));
        Assert.Equal(0, logs.CountOf(4526));
        Assert.Equal(chosen, InstanceFolderResolver.Choose(new(), [chosen, previous], logs));
        Assert.Equal(1, logs.CountOf(4526));
    }

    [Theory]
    [InlineData("203.0.113.77")]
    [InlineData("127.0.0.1")]
    public void A_configured_address_that_might_be_unreachable_is_ignored_unless_code_sets_it(string address)
    {
        CoordinatorSectionBinder section = new(new ConfigurationBuilder().AddCommandLine([$"Coordinator:Address={address}"]).Build());
        section.BindNetwork(new() { Address = IPAddress.Parse(address) });
        Assert.Empty(section.Reader.Problems);
        InstanceOptions options = new();

        section.BindNetwork(options);

        Assert.Null(options.Address);
        Assert.Contains(address, Assert.Single(section.Reader.Problems), StringComparison.Ordinal);
    }

    [Fact]
    public void A_configured_folder_is_used_unless_it_is_unwritable_or_would_abandon_a_marker()
    {
        string standard = Path.Combine(Folder, "standard"), wanted = Path.Combine(Folder, "wanted"), file = Path.Combine(Folder, "file");
        File.WriteAllText(file, "");
        using NotedLogs logs = new();
        string? Choose(string configured, string fallback) =>
            InstanceFolderResolver.Choose(new() { DataFolder = configured, IsDataFolderFromConfiguration = true }, [fallback], logs);

        Assert.Equal(wanted, Choose(wanted, standard));
        Assert.Equal(standard, Choose(file, standard));
        Assert.Null(Choose(file, file));
        Directory.CreateDirectory(Path.Combine(standard, "witness"));
        Assert.Equal(standard, Choose(wanted, standard));
        Assert.Equal(wanted, InstanceFolderResolver.Choose(new() { DataFolder = wanted }, [standard], logs));
        Directory.Move(Path.Combine(standard, "witness"), Path.Combine(wanted, "witness"));
        Assert.Equal(wanted, Choose(wanted, standard));
        Assert.Equal(3, logs.CountOf(Ignored));
    }
}
