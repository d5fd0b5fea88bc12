using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests an application whose PostgreSQL server has the settings that Testcontainers uses.</summary>
public sealed class InApplicationFsyncTests(PostgresServer server) : InApplicationTest(server)
{
    private const int FsyncOffAllowed = 2040;

    [Theory]
    [InlineData("Development", null, true)]
    [InlineData("testing", null, true)]
    [InlineData("Test", null, true)]
    [InlineData("Staging", null, false)]
    [InlineData("Production", null, false)]
    [InlineData("Production", "true", true)]
    [InlineData("Development", "false", false)]
    public void Fsync_off_is_allowed_in_development_and_test_environments_or_by_configuration(string environment, string? configured, bool isAllowed)
    {
        HostApplicationBuilder builder = Builder();
        builder.Environment.EnvironmentName = environment;
        builder.Configuration.AddInMemoryCollection([new("Coordinator:AllowFsyncOff", configured)]);
        using IHost host = builder.Build();

        Assert.Equal(isAllowed, host.Services.GetRequiredService<IOptions<InstanceOptions>>().Value.AllowFsyncOff);
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Slow")]
    public async Task A_test_environment_grants_locks_without_fsync_and_logs_one_warning(InstanceConnections connections)
    {
        await Server.StopAsync();
        await Server.StartAsync("fsync=off", "full_page_writes=off", "synchronous_commit=off");
        HostApplicationBuilder builder = Builder();
        builder.Environment.EnvironmentName = "Testing";
        builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
        using NotedLogs logs = new();
        builder.Logging.AddProvider(logs);

        IHost instance = await StartAsync(builder);

        await using LockHandle held = await Of(instance).Locks.AcquireAsync("orders/42", WaitTimeout);
        Assert.Contains("fsync = off", await logs.FirstAsync(FsyncOffAllowed).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        Assert.Equal(1, logs.CountOf(FsyncOffAllowed));
    }
}
