using Coordinator.Configuration;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>Starts applications during an outage whose sources have the same <c>CacheFile</c>.</summary>
[Trait("Category", "Slow")]
public sealed class SharedCacheFileTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();

    private string CacheFile => Path.Combine(_folder.FullName, "settings.json");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task Each_prefix_starts_from_its_own_copy_in_either_order()
    {
        await group.Client.Configuration.PutAsync("first/a", "1");
        await group.Client.Configuration.PutAsync("second/b", "2");
        await ReadAsync(group.Address, "first/", "second/");
        await using var outage = group.Relay(isUp: false);

        Assert.Equal(("1", "2"), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "first/", "second/"));
        Assert.Equal(("1", "2"), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "second/", "first/"));
        Assert.Contains("first/a", await File.ReadAllTextAsync(CacheFile), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_later_source_loads_a_file_that_has_the_configured_path()
    {
        await group.Client.Configuration.PutAsync("only/b", "2");
        await ReadAsync(group.Address, "only/");
        await using var outage = group.Relay(isUp: false);

        Assert.Equal(CacheFile, Assert.Single(_folder.GetFiles()).FullName);
        Assert.Equal((null, "2"), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "new/", "only/"));
    }

    private Task<(string? A, string? B)> ReadAsync(string address, params string[] prefixes) => Task.Run<(string?, string?)>(() =>
    {
        IConfigurationBuilder builder = new ConfigurationBuilder().AddInMemoryCollection([new("Coordinator:Endpoints", address)]);
        TimeSpan timeout = address == group.Address ? InProcessGroupFixture.WaitTimeout : TimeSpan.FromMilliseconds(100);
        foreach (string prefix in prefixes)
            builder.AddCoordinator(prefix, options => (options.CacheFile, options.Optional, options.StartTimeout) = (CacheFile, true, timeout));
        using var settings = (ConfigurationRoot)builder.Build();
        return (settings["a"], settings["b"]);
    });
}
