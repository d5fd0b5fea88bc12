using System.CommandLine;
using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Control;
using Coordinator.Control.Connections;
using Coordinator.Tests.Integrations.InApplication;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Server;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Control;

/// <summary>
/// Tests how coordctl chooses the database, and its commands while no instance runs. The tool runs as a process, which
/// has no ASP.NET Core assemblies. <see cref="InApplicationVocabularyTests"/> covers running instances.
/// </summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class DatabaseOptionTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData("lock a --database shop -- ./migrate", true)]
    [InlineData("lock --database shop a ./migrate", true)]
    [InlineData("lock a ./migrate --database shop", false)]
    [InlineData("job run a --schedule @daily ./migrate --database shop", false)]
    [InlineData("lock a -- ./migrate --database shop", false)]
    [InlineData("config --database shop get a", true)]
    [InlineData("config get a --database shop", true)]
    [InlineData("peers add --database shop", false)]
    [InlineData("recover plan --database shop", false)]
    public void Other_options_with_the_same_name_keep_their_meaning(string line, bool connects)
    {
        ParseResult parsed = CommandLineApplication.Parse(line.Split(' '));

        Assert.Empty(parsed.Errors);
        Assert.Equal(connects ? "shop" : null, parsed.GetValue(DatabaseOption.Option));
    }

    [Fact]
    public async Task An_endpoint_takes_precedence_over_the_variable()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(new HttpMemoryGateway());

        await ExpectAsync(2, DatabaseOption.NoCluster, "access", "me");
        await ExpectAsync(0, "anonymous", "access", "me", "--endpoint", silo.Address.ToString());
        Assert.Equal(0, (await RunnerOf(silo.Address.ToString()).RunAsync("access", "me")).Code);
        await ExpectAsync(2, "requires --endpoint", "token", "ls");
    }

    [Fact]
    public async Task Commands_use_the_stored_state_while_no_instance_runs()
    {
        IHost instance = await StartAsync();
        await using (LockHandle held = await Of(instance).Locks.AcquireAsync("orders/42"))
            await Of(instance).Locks.ForceReleaseAsync("orders/42", "stuck");
        await StopAsync(instance);
        string policy = Path.Combine(Folder, "policy.json");
        await File.WriteAllTextAsync(policy, """{ "enabled": false, "auditKept": 4321 }""");

        await ExpectAsync(0, $"force-released by {Environment.MachineName}/{Environment.ProcessId}", "held", "orders/42", "--since", "1h");
        await ExpectAsync(0, "version 1", "access", "put", policy);
        await ExpectAsync(0, "4321", "access", "get");
        await ExpectAsync(0, $"coordctl {Environment.UserName}@", "audit");
        await ExpectAsync(0, "valid", "snapshot", "save", Path.Combine(Folder, "saved"));
        await ExpectAsync(1, "The cluster is unavailable. No application instance is running.", "status");
        await ExpectAsync(125, "requires a running instance", "lock", "a", "--", "dotnet", "--version");
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task A_cron_job_that_is_due_during_an_outage_runs_when_an_instance_starts()
    {
        IHost instance = await StartAsync();
        await PutAsync(instance, "1");
        await StopAsync(instance);

        using Process cron = RunnerOf("").Start("job", "run", "report", "--schedule", "0 2 1 7 *", "--now", "--", "dotnet", "--version");
        try
        {
            Assert.EndsWith("Retrying.", await cron.StandardError.ReadLineAsync().WaitAsync(WaitTimeout), StringComparison.Ordinal);
            await StartAsync();
            await cron.WaitForExitAsync().WaitAsync(WaitTimeout);

            Assert.Equal(0, cron.ExitCode);
            Assert.NotEmpty(await cron.StandardOutput.ReadToEndAsync());
        }
        finally
        {
            cron.Kill();
        }
    }

    private CoordctlRunner RunnerOf(string endpoint) =>
        new(endpoint) { Variables = new Dictionary<string, string> { [DatabaseOption.Variable] = ConnectionString } };

    private async Task ExpectAsync(int code, string text, params string[] words)
    {
        CoordctlResult result = await RunnerOf("").RunAsync(words);
        Assert.True(result.Code == code && (result.Output + result.Error).Contains(text, StringComparison.Ordinal), $"{words[0]}: {result}");
    }
}
