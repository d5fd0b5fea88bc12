using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Tests.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>Tests an application whose sources are in different groups, and whose Min must not exceed Max.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
public sealed class CrossGroupValidationTests : IAsyncLifetime
{
    private static readonly string Common = PrefixIn(0), Api = PrefixIn(1);

    private readonly InProcessGroupFixture _cluster = new() { Groups = 2 };

    private CoordinatorConfiguration Unchecked => _cluster.Client.Configuration;

    public Task InitializeAsync() => _cluster.InitializeAsync();

    public Task DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task No_concurrent_puts_imports_or_rollouts_leave_an_invalid_configuration()
    {
        await using HttpTestSilo strict = await _cluster.ServeAsync(options => options.CheckedPrefixes = [Common, Api]);
        await using CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = [strict.Address.ToString()],
            RequestTimeout = InProcessGroupFixture.WaitTimeout,
            SessionTtl = TimeSpan.FromMinutes(2),
        });
        using IHost host = await BuildAsync();
        Func<string, Setting, Task>[] writers =
        [
            (prefix, setting) => client.Configuration.PutAsync(prefix + setting.Path.Replace(':', '/'), setting.Value),
            (prefix, setting) => client.Configuration.ImportAsync(prefix, [setting]),
            (prefix, setting) => client.Configuration.RollOutAsync(prefix, [setting]),
        ];

        // Writers of the same kind take equally long, so they commit at the same time.
        foreach (Func<string, Setting, Task> write in Enumerable.Repeat(writers, 5).SelectMany(all => all))
        {
            await Unchecked.PutAsync(Common + "Range/Min", "0");
            await Unchecked.PutAsync(Api + "Range/Max", "100");
            bool[] accepted = await Task.WhenAll(
                CrossSourceValidationTests.IsAcceptedAsync(() => write(Common, new("Range:Min", "60"))),
                CrossSourceValidationTests.IsAcceptedAsync(() => write(Api, new("Range:Max", "40"))));

            Assert.NotEqual(accepted[0], accepted[1]);
            Assert.Equal(accepted[0] ? ("60", "100") : ("0", "40"), (await ReadAsync(Common + "Range/Min"), await ReadAsync(Api + "Range/Max")));
        }

        async Task<string> ReadAsync(string key) => (await Unchecked.GetAsync(key))!.GetString();
    }

    private static string PrefixIn(int group) =>
        Enumerable.Range(0, 100).Select(i => $"source{i}/").First(prefix => Coordinator.Contracts.GroupOfName.OfPrefix(prefix, 2) == group);

    private async Task<IHost> BuildAsync()
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        await Task.Run(() => builder.Configuration.AddInMemoryCollection([new("Coordinator:Endpoints", _cluster.Address)])
            .AddCoordinator(Common, options => options.StartTimeout = InProcessGroupFixture.WaitTimeout)
            .AddCoordinator(Api, options => options.StartTimeout = InProcessGroupFixture.WaitTimeout));
        builder.Services.AddOptions<RangeOptions>().BindConfiguration("Range").Validate(range => range.Min <= range.Max, "Min exceeds Max.");
        IHost host = builder.Build();
        using CancellationTokenSource timeout = new(InProcessGroupFixture.WaitTimeout);
        while ((await Unchecked.FindInstancesAsync(Common)).Count == 0 || (await Unchecked.FindInstancesAsync(Api)).Count == 0)
            await Task.Delay(20, timeout.Token);
        return host;
    }

    private sealed class RangeOptions
    {
        public int Min { get; set; }

        public int Max { get; set; }
    }
}
