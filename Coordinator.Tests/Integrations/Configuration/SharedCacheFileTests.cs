using System.Security.Cryptography;
using System.Text;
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

    [Fact]
    public async Task A_password_is_encrypted_and_the_copy_is_not_used_without_its_key()
    {
        await group.Client.Configuration.PutAsync("hidden/a", "Password=swordfish");
        await group.Client.Configuration.PutAsync("hidden/b", "2");
        await ReadAsync(group.Address, "hidden/");
        await using var outage = group.Relay(isUp: false);

        Assert.DoesNotContain(Convert.ToBase64String("Password=swordfish"u8), await File.ReadAllTextAsync(CacheFile), StringComparison.Ordinal);
        Assert.Equal(("Password=swordfish", "2"), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "hidden/"));
        File.Delete($"{CacheFile}.key");
        Assert.Equal((null, null), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "hidden/"));
    }

    [Fact]
    public async Task A_copy_of_the_previous_release_with_a_plaintext_secret_opens()
    {
        string items = $$"""[{"Key":"old/a","Revision":7,"ContentType":"text/plain","Value":"{{Convert.ToBase64String("Password=1"u8)}}"}]""";
        string Content(string hash) => $$"""{"Format":"coordinator-settings-1","Prefix":"old/","Revision":7,"Sha256":"{{hash}}","Items":{{items}}}""";
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Content(""))));
        await File.WriteAllTextAsync(CacheFile, Content(hash).Insert(1, "\"Secret\":[true],"));
        await using var outage = group.Relay(isUp: false);

        Assert.Equal(("Password=1", null), await ReadAsync(InProcessGroupFixture.AddressOf(outage), "old/"));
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
