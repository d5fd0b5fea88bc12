using Coordinator.Configuration;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests an instance whose own service fails to start after the instance has reported its settings.</summary>
[Trait("Category", "Slow")]
public sealed class FailedStartTests(PostgresServer server) : InApplicationTest(server)
{
    private InstanceConnections _connections;

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task An_instance_signs_off_so_that_changes_of_settings_do_not_wait_for_it(InstanceConnections connections)
    {
        _connections = connections;
        IHost primary = await StartAsync();
        await PutAsync(primary, "1");
        HostApplicationBuilder builder = Builder();
        await Task.Run(() => builder.Configuration.AddCoordinator("app/"));
        builder.Services.AddHostedService(_ => new FailingService(() => UntilAsync(IsListedAsync)));

        await Assert.ThrowsAsync<InvalidDataException>(() => builder.Build().RunAsync());

        Assert.False(await IsListedAsync());

        async Task<bool> IsListedAsync() => (await Of(primary).Configuration.FindInstancesAsync("app/")).Count > 0;
    }

    protected override void Register(IHostApplicationBuilder builder, string folder) =>
        builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, _connections));

    private sealed class FailingService(Func<Task> before) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await before();
            throw new InvalidDataException("The service cannot start.");
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
