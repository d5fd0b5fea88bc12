// A smoke test that scripts/packages compiles against the NuGet packages and runs. Its arguments are the package feed
// directory, the package version and the server URL.
using System.IO.Compression;
using System.Xml.Linq;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.DistributedLock;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Coordinator.Hosting;
using Medallion.Threading;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

(string feed, string version, string url) = (args[0], args[1], args[2]);

string[] packages = [.. Directory.GetFiles(feed, "*.nupkg").Order(StringComparer.Ordinal)];
List<string> problems = [.. packages.SelectMany(package => ProblemsOf(package).Select(problem => $"{Path.GetFileName(package)} {problem}"))];
if (packages.Length == 0)
    problems.Add($"{feed} has no packages");

HostApplicationBuilder builder = Host.CreateApplicationBuilder();
builder.Logging.ClearProviders();
builder.Services.AddCoordinatorClient(options => options.Endpoints.Add(url));
using IHost host = builder.Build();
CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
await client.Configuration.ImportAsync("shop/", [new Setting("Currency", "EUR")]);
IConfigurationRoot settings = new ConfigurationBuilder()
    .AddCoordinator("shop/", options => options.ConfigureClient = one => one.Endpoints.Add(url)).Build();
Expect(settings["Currency"] == "EUR", "a stored setting can be read");

IDistributedLockProvider locks = new CoordinatorDistributedSynchronizationProvider(client);
await using (IDistributedSynchronizationHandle order = await locks.CreateLock("orders/42").AcquireAsync(TimeSpan.FromSeconds(10)))
    Expect(await client.Locks.TryAcquireAsync("orders/42") is null, "a held lock excludes other callers");
await using LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(10));
using FenceScope scope = held.FenceSaveChanges();
Expect(NpgsqlFences.InstallScript.Contains("assert_fence", StringComparison.Ordinal), "the fences package contains its install script");
((IDisposable)settings).Dispose();

problems.ForEach(Console.Error.WriteLine);
return problems.Count == 0 ? 0 : 1;

void Expect(bool holds, string what)
{
    if (!holds)
        problems.Add($"Check failed: {what}.");
}

IEnumerable<string> ProblemsOf(string package)
{
    using ZipArchive content = ZipFile.OpenRead(package);
    XElement about = XDocument.Load(content.Entries.Single(entry => entry.Name.EndsWith(".nuspec", StringComparison.Ordinal)).Open()).Root!.Elements().First();
    string Value(string name) => about.Elements().FirstOrDefault(element => element.Name.LocalName == name)?.Value ?? "";
    if (Value("version") != version)
        yield return $"has the wrong version {Value("version")}";
    if (Value("description").Length < 50)
        yield return "has no description of its own";
    if (content.GetEntry(Value("readme") is { Length: > 0 } readme ? readme : "README.md") is not { Length: > 100 })
        yield return "has no readme";
    if (!File.Exists(Path.ChangeExtension(package, ".snupkg")))
        yield return "has no symbols";
    foreach (XElement needed in about.Descendants().Where(element => element.Name.LocalName == "dependency"))
    {
        string id = needed.Attribute("id")!.Value;
        string range = needed.Attribute("version")!.Value;
        if (id.StartsWith("Coordinator.", StringComparison.Ordinal) && (range != $"[{version}]" || !File.Exists(Path.Combine(feed, $"{id}.{version}.nupkg"))))
            yield return $"depends on {id} {range}, which is not exactly the version in the feed";
    }
}
