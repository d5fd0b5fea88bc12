using System.Text.RegularExpressions;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Postgres;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Coordinator.Tests.Documentation;

/// <summary>
/// Runs every C# example of docs/guides/orleans.md from the text of the page. The test replaces only the ports, and
/// adds the code that starts, calls and stops each application.
/// </summary>
[Trait("Category", "Long")]
public sealed class OrleansGuideTests(PostgresServer server, InProcessGroupFixture coordinator)
    : IClassFixture<PostgresServer>, IClassFixture<InProcessGroupFixture>
{
    private readonly Page _guide = new("docs/guides/orleans.md");
    private readonly List<CompilationUnitSyntax> _unused = [];

    [Fact]
    [LinuxOnly]
    public async Task Every_example_runs()
    {
        await using OrleansExampleProgram program = new();
        program.Start(
            ComposeProgram(), PackageReferences.NamedIn(_guide.Text),
            "--urls=http://127.0.0.1:0", "--Coordinator:AllowFsyncOff=true", "--Coordinator:DataFolder=data",
            $"--ConnectionStrings:shop={server.ConnectionString(await server.CreateDatabaseAsync())}");

        await program.WaitForOutputAsync("""Reserved: {"name":"orders/42","fencingToken":""");
        await program.WaitForOutputAsync("Stored accounts: 1");
        await program.WaitForOutputAsync("Sending the outbox with token");
        await program.ContinueAsync();
        await program.WaitForOutputAsync("Locked through a separate Coordinator: orders/42");
        await program.WaitForOutputAsync("Locked in a test: orders/42, holders after a minute: 0");
        await program.WaitForOutputAsync("Silos in the membership table: 1");

        Assert.NotNull(await coordinator.Client.Locks.DescribeAsync("orders/42"));
        Assert.DoesNotContain("OnDeactivateAsync", program.Output, StringComparison.Ordinal);
    }

    private string ComposeProgram()
    {
        CompilationUnitSyntax[] blocks = [.. _guide.Blocks("csharp").Select(block => SyntaxFactory.ParseCompilationUnit(block))];
        _unused.AddRange(blocks);
        string source = $$"""
            {{string.Join('\n', blocks.SelectMany(block => block.Usings).Select(directive => $"{directive}").Distinct())}}
            { {{HostingApplication()}} }
            { {{ApplicationWithSeparateCoordinator()}} }
            { {{ApplicationTest()}} }
            { {{ApplicationWithProviders()}} }
            {{string.Join('\n', blocks.SelectMany(block => block.Members.OfType<BaseTypeDeclarationSyntax>()))}}
            """;
        Assert.Empty(_unused);

        return Regex.Replace(source, @"UseLocalhostClustering\(\)", _ => $"UseLocalhostClustering({FreePort.Find()}, {FreePort.Find()})")
            .Replace("http://127.0.0.1:7400", coordinator.Address, StringComparison.Ordinal);
    }

    private string HostingApplication() => TakeStatements("app.Run();")
        .Replace(
            "WebApplication app =", $"{TakeStatements("class AccountGrain")}\n{TakeStatements("class OutboxGrain")}\nWebApplication app =",
            StringComparison.Ordinal)
        .Replace(
            "app.Run();",
            """
            await app.StartAsync();
            using HttpResponseMessage reserved = await new HttpClient().PostAsync($"{app.Urls.Single()}/reserve/42", null);
            Console.WriteLine($"Reserved: {await reserved.Content.ReadAsStringAsync()}");
            await app.Services.GetRequiredService<IGrainFactory>().GetGrain<IAccountGrain>("a").DepositAsync(5);
            await using var database = Npgsql.NpgsqlDataSource.Create(builder.Configuration.GetConnectionString("shop"));
            string count = "SELECT count(*) FROM coordinator_orleans.grain_state WHERE strpos(convert_from(payload, 'UTF8'), '\"Value\":5') > 0";
            Console.WriteLine($"Stored accounts: {await database.CreateCommand(count).ExecuteScalarAsync()}");
            await Task.Run(Console.ReadLine);
            await app.StopAsync();
            await app.DisposeAsync();
            """,
            StringComparison.Ordinal);

    private string ApplicationWithSeparateCoordinator() => $$"""
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        {{TakeStatements("UseLocalhostClustering().UseCoordinatorClient()")}}
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        LockGrant grant = await app.Services.GetRequiredService<IGrainFactory>().GetGrain<ILockGrain>("orders/42").TryAcquireAsync(TimeSpan.FromHours(1));
        Console.WriteLine($"Locked through a separate Coordinator: {grant.Name}");
        await app.StopAsync();
        """;

    private string ApplicationTest() => $$"""
        {{TakeStatements("InProcessTestClusterBuilder")}}
        var status = await cluster.Client.GetGrain<ILockGrain>("orders/42").DescribeAsync(CancellationToken.None);
        Console.WriteLine($"Locked in a test: {grant.Name}, holders after a minute: {status.Holders.Count()}");
        """;

    private string ApplicationWithProviders() => $$"""
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.UseOrleans(silo => silo.ConfigureEndpoints(System.Net.IPAddress.Loopback, {{FreePort.Find()}}, {{FreePort.Find()}}));
        {{TakeStatements("UseCoordinatorClustering")}}
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        var silos = await app.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0).GetHosts();
        await app.StopAsync();
        Console.WriteLine($"Silos in the membership table: {silos.Count}");
        """;

    private string TakeStatements(string marker)
    {
        CompilationUnitSyntax block = Assert.Single(_unused, candidate => candidate.ToFullString().Contains(marker, StringComparison.Ordinal));
        _unused.Remove(block);
        return string.Concat(block.Members.OfType<GlobalStatementSyntax>().Select(statement => statement.ToFullString()));
    }
}
