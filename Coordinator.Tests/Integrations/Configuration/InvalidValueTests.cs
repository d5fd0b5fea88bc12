using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.Tests.Client;
using Coordinator.Tests.Control;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>Tests that applications keep working and start after a plain write of an invalid value.</summary>
[Trait("Category", "Slow")]
public sealed class InvalidValueTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IAsyncLifetime
{
    private readonly string _app = $"{Guid.NewGuid():N}/";
    private readonly string _folder = Directory.CreateTempSubdirectory("invalid-values-").FullName;
    private readonly List<IHost> _hosts = [];

    private CoordinatorConfiguration Stored => group.Client.Configuration;

    public Task InitializeAsync() => PutAsync("Name", "first");

    public async Task DisposeAsync()
    {
        foreach (IHost host in _hosts)
        {
            await host.StopAsync();
            await ((IAsyncDisposable)host).DisposeAsync();
        }
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Running_and_starting_instances_use_the_last_valid_values()
    {
        await Stored.PutAsync($"{_app}Job/Schedule", "0 2 * * *");

        await GuardedApplication.AssertSurvivesInvalidValuesAsync(Stored, _app, add => StartHostAsync(builder =>
        {
            builder.Configuration.AddCoordinator(_app);
            builder.Services.AddCoordinatorClient(client => client.Endpoints.Add(group.Address));
            add(builder);
        }));
    }

    [Fact]
    public async Task Settings_that_are_valid_only_together_apply_together_next_to_invalid_ones()
    {
        GuardedApplication running = await StartAsync();
        await PutAsync("Items", "2O");
        await PutAsync("Min", "200");
        await PutAsync("User", "shop");
        await running.CatchUpAsync(Stored, _app);
        await running.AssertRejectsAsync(Key("Items"), Key("Min"), Key("User"));

        await PutAsync("Password", "swordfish");
        await running.CatchUpAsync(Stored, _app);
        foreach (GuardedApplication instance in new[] { running, await StartAsync() })
        {
            Assert.Equal((1, 0, "shop", "swordfish"), (instance.Store.Items, instance.Store.Min, instance.Store.User, instance.Store.Password));
            await instance.AssertRejectsAsync(Key("Items"), Key("Min"));
        }

        await PutAsync("Max", "300");
        await UntilAsync(() => running.Store is { Min: 200, Max: 300 });
        await running.AssertRejectsAsync(Key("Items"));
    }

    [Fact]
    public async Task Settings_of_two_sources_that_are_valid_only_together_apply_together()
    {
        string secrets = $"secrets-{_app}";
        GuardedApplication running = await StartAsync(builder => builder.Configuration.AddCoordinator(secrets));
        await PutAsync("User", "shop");
        await running.CatchUpAsync(Stored, _app);
        await running.AssertRejectsAsync(Key("User"));

        await Stored.PutAsync($"{secrets}Store/Password", "swordfish");

        await UntilAsync(() => running.Store is { User: "shop", Password: "swordfish" });
        await running.AssertRejectsAsync();
    }

    [Fact]
    public async Task A_large_import_applies_except_for_its_invalid_keys()
    {
        GuardedApplication running = await StartAsync();

        await Stored.ImportAsync(_app,
        [
            new("Store:Items", "2O"), new("Store:Sizes", """[1,"x"]""", IsJson: true), new("Store:User", "shop"), new("Store:Password", "swordfish"),
            .. Enumerable.Range(0, 100).Select(i => new Setting($"Store:Other{i}", "1")),
        ]);

        await UntilAsync(() => running.Store.User == "shop");
        Assert.Equal("1", running.Configuration["Store:Other99"]);
        await running.AssertRejectsAsync(Key("Items"), Key("Sizes"));
    }

    [Fact]
    public async Task A_deleted_key_stays_in_use_only_if_the_options_require_it()
    {
        await PutAsync("Items", "20");
        GuardedApplication running = await StartAsync();

        await Stored.DeleteAsync(Key("Name"));
        await Stored.DeleteAsync(Key("Items"));
        await running.CatchUpAsync(Stored, _app);

        foreach (GuardedApplication instance in new[] { running, await StartAsync() })
        {
            Assert.Equal((1, "first"), (instance.Store.Items, instance.Store.Name));
            await instance.AssertRejectsAsync(Key("Name"));
        }
    }

    [Fact]
    public async Task A_starting_instance_takes_the_latest_valid_value_of_each_key()
    {
        await PutAsync("Items", "10");
        await PutAsync("Max", "many");
        await PutAsync("Items", "20");
        await Stored.PutAsync(Key("Items"), "{", new PutOptions { ContentType = "application/json" });
        await PutAsync("Items", "0");

        GuardedApplication started = await StartAsync();

        Assert.Equal((20, 100), (started.Store.Items, started.Store.Max));
        await started.AssertRejectsAsync(Key("Items"), Key("Max"));
    }

    [Fact]
    public async Task Without_a_valid_value_in_the_history_an_instance_uses_its_cache_file_or_omits_the_key()
    {
        string file = Path.Combine(_folder, "settings.json");
        await PutAsync("Items", "20");
        GuardedApplication running = await StartAsync(cacheFile: file);
        await PutAsync("Items", "2O");
        await running.CatchUpAsync(Stored, _app);
        await Stored.CompactAsync((await Stored.SnapshotAsync(_app)).Revision);

        GuardedApplication cached = await StartAsync(cacheFile: file), uncached = await StartAsync();
        GuardedApplication offline = await StartAsync(cacheFile: file, address: $"http://127.0.0.1:{FreePort.Find()}");

        Assert.Equal((20, 20, 1, "first"), (cached.Store.Items, offline.Store.Items, uncached.Store.Items, uncached.Store.Name));
        await cached.AssertRejectsAsync(Key("Items"));
        await uncached.AssertRejectsAsync(Key("Items"));
    }

    [Fact]
    public async Task Options_that_were_never_valid_receive_each_step_of_their_repair()
    {
        await Stored.DeleteAsync(Key("Name"));
        await Stored.CompactAsync((await PutAsync("Items", "20")).Revision);
        GuardedApplication broken = new(await BuildHostAsync(builder => GuardedApplication.AddOptions(AddSource(builder))));
        Assert.Throws<OptionsValidationException>(() => broken.Store);
        HealthReportEntry health = await broken.CheckHealthAsync();
        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Contains(nameof(StoreOptions), health.Description, StringComparison.Ordinal);

        await PutAsync("Items", "30");
        await UntilAsync(() => broken.Configuration["Store:Items"] == "30");
        await PutAsync("Items", "3O");
        await PutAsync("Name", "repaired");

        await UntilAsync(() => Record.Exception(() => broken.Store) is null);
        Assert.Equal((30, "repaired"), (broken.Store.Items, broken.Store.Name));
    }

    [Fact]
    public async Task A_change_validates_only_the_options_that_read_it()
    {
        int validations = 0;
        GuardedApplication running = await StartAsync(builder =>
        {
            for (int i = 0; i < 200; i++)
                builder.Services.AddOptions<ShopOptions>($"{i}").BindConfiguration($"Shops:{i}").Validate(_ => Interlocked.Increment(ref validations) > 0);
        });
        Volatile.Write(ref validations, 0);

        await Stored.PutAsync($"{_app}Shops/7/Items", "7");
        await UntilAsync(() => running.Configuration["Shops:7:Items"] == "7");
        await running.CatchUpAsync(Stored, _app);

        Assert.Equal(1, validations);
    }

    [Fact]
    public async Task The_log_and_coordctl_name_the_key_and_quote_no_value()
    {
        using RecordedLog log = new();
        await PutAsync("Password", "old-swordfish");
        await PutAsync("User", "shop");
        void AddServices(HostApplicationBuilder builder) => builder.Services.AddSingleton<ILoggerFactory>(log).PostConfigure<StoreOptions>(store =>
        {
            if (store.User == "root")
                throw new InvalidOperationException($"The login with {store.Password} failed.");
        });
        GuardedApplication running = await StartAsync(AddServices);

        await PutAsync("User", "root");
        await running.CatchUpAsync(Stored, _app);
        await PutAsync("Items", "pasted-swordfish");
        await running.CatchUpAsync(Stored, _app);
        await StartAsync(AddServices);

        Assert.Equal(2, log.Lines.Count(line => line is (4310, LogLevel.Error, _) && line.Text.Contains(Key("Items"), StringComparison.Ordinal)));
        Assert.Equal(2, log.Lines.Count(line => line is (4314, LogLevel.Error, _) && line.Text.Contains(Key("User"), StringComparison.Ordinal)));
        Assert.Contains(log.Lines, line => line.Id == 4314 && line.Text.Contains("The login with *** failed.", StringComparison.Ordinal));
        Assert.DoesNotContain(log.Lines, line => line.Text.Contains("swordfish", StringComparison.Ordinal));
        await UntilAsync(async () => (await Stored.FindInstancesAsync(_app)).Any(same => same.RejectedKeys.Count == 2));
        CoordctlResult listed = await new CoordctlRunner(group.Address).RunAsync("config", "instances", _app);
        Assert.Contains($"{Key("Items")}, {Key("User")}.", listed.Error, StringComparison.Ordinal);
    }

    private string Key(string name) => $"{_app}Store/{name}";

    private Task<ConfigRevision> PutAsync(string name, string value) => Stored.PutAsync(Key(name), value);

    private HostApplicationBuilder AddSource(HostApplicationBuilder builder, string? cacheFile = null)
    {
        builder.Configuration.AddCoordinator(_app, options => options.CacheFile = cacheFile);
        return builder;
    }

    private async Task<GuardedApplication> StartAsync(Action<HostApplicationBuilder>? add = null, string? cacheFile = null, string? address = null) =>
        new(await StartHostAsync(
            builder =>
            {
                GuardedApplication.AddOptions(AddSource(builder, cacheFile));
                add?.Invoke(builder);
            },
            address));

    private async Task<IHost> StartHostAsync(Action<HostApplicationBuilder> add, string? address = null)
    {
        IHost host = await BuildHostAsync(add, address);
        await host.StartAsync();
        return host;
    }

    private Task<IHost> BuildHostAsync(Action<HostApplicationBuilder> add, string? address = null) => Task.Run(() =>
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Configuration.AddInMemoryCollection([new("Coordinator:Endpoints", address ?? group.Address)]);
        add(builder);
        _hosts.Add(builder.Build());
        return _hosts[^1];
    });
}
