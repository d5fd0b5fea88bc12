using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Coordinator.Tests.Control;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests coordctl as a process, as users and scripts run it.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class ControlTests : IDisposable
{
    private const int Commands = 6;
    private const string Unusual = "60793";

    private readonly string _folder = Directory.CreateTempSubdirectory("coordctl-").FullName;
    private readonly TestSiloFolder _home = new();

    private CoordctlRunner Program => new(_home.Address.ToString());

    public void Dispose()
    {
        _home.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Coordctl_reads_and_changes_settings_and_runs_commands_under_a_lock()
    {
        await using SiloProcess silo = SiloProcess.Start(_home);
        await silo.ReadyAsync();

        Assert.Equal((0, "green"), await AfterPutAsync("green"));
        Assert.Equal((0, "@file 'é'\n"), await AfterPutAsync("@file 'é'\n"));
        Assert.Equal(1, (await Program.RunAsync("config", "get", "app/none")).Code);
        Assert.Equal(2, (await Program.RunAsync("config", "get")).Code);
        string listed = (await Program.RunAsync("config", "ls", "app/", "--json")).Output;
        Assert.Equal(2, JsonElement.Parse(listed).GetProperty("version").GetInt64());

        Assert.Equal(
            7, (await Program.RunAsync("lock", "a", "--", "sh", "-c", "test $COORDINATOR_NAME = a -a $COORDINATOR_FENCING_TOKEN -gt 0 &&\nexit 7")).Code);
        const string HasFloor = "test $COORDINATOR_FENCING_FLOOR -gt 0 -a $COORDINATOR_FENCING_FLOOR -le $COORDINATOR_FENCING_TOKEN";
        Assert.Equal(0, (await Program.RunAsync("lock", "a", "--limit", "3", "--", "sh", "-c", HasFloor)).Code);
        // The command must not inherit an ignored SIGPIPE, so a broken pipe ends it as usual.
        Assert.Equal(0, (await Program.RunAsync("lock", "a", "--", "grep", "SigIgn:.*0...$", "/proc/self/status")).Code);
        Assert.Equal(127, (await Program.RunAsync("lock", "a", "--", "no-such-program")).Code);
        Assert.Equal(125, (await Program.RunAsync("lock", "a")).Code);

        using Process holder = Program.Start("lock", "b", "--", "sh", "-c", $"sleep {Unusual}\ntrue");
        while ((await Program.RunAsync("why", "b")).Code != 0)
            Assert.False(holder.HasExited);
        Assert.Equal(124, (await Program.RunAsync("lock", "b", "--wait", "0", "--", "true")).Code);
        while (!IsAsleep())
            await Task.Delay(10);
        // coordctl forwards the signal to the command and its child processes, and exits after they do.
        UnixSignals.Send(holder.Id, UnixSignal.Terminate);
        await holder.WaitForExitAsync();
        Assert.Equal(128 + (int)UnixSignal.Terminate, holder.ExitCode);
        Assert.False(IsAsleep());
        Assert.Equal(1, (await Program.RunAsync("why", "b")).Code);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Commands_under_one_lock_never_overlap_even_if_their_holders_are_killed()
    {
        await using SiloProcess silo = SiloProcess.Start(_home);
        await silo.ReadyAsync();
        string log = Path.Combine(_folder, "log");
        string script = Path.Combine(_folder, "section.sh");
        await File.WriteAllTextAsync(script, $"for i in 1 2 3 4 5 6 7 8; do echo $COORDINATOR_FENCING_TOKEN $PPID >> {log}; sleep 0.05; done\n");

        Process[] holders = [.. Enumerable.Range(0, Commands).Select(_ => Program.Start("lock", "section", "--", "sh", script))];
        string[] first;
        while ((first = Lines(log)).Length == 0)
            await Task.Delay(10);
        UnixSignals.Send(int.Parse(first[0].Split(' ')[1], CultureInfo.InvariantCulture), UnixSignal.Kill);
        foreach (Process holder in holders)
        {
            await holder.WaitForExitAsync();
            holder.Dispose();
        }

        // Fencing tokens only increase. If a command wrote to the log after the next lock holder started, the tokens
        // would be out of order.
        long[] tokens = [.. Lines(log).Select(line => long.Parse(line.Split(' ')[0], CultureInfo.InvariantCulture))];
        Assert.Equal(tokens.Order(), tokens);
        Assert.Equal(Commands, tokens.Distinct().Count());
    }

    private static bool IsAsleep() => Process.GetProcessesByName("sleep").Any(one =>
    {
        try
        {
            return File.ReadAllText($"/proc/{one.Id}/cmdline").Contains(Unusual, StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false; // The process belonged to another test and has just exited.
        }
    });

    private static string[] Lines(string file) => File.Exists(file) ? File.ReadAllLines(file) : [];

    private async Task<(int Code, string Output)> AfterPutAsync(string value)
    {
        Assert.Equal(0, (await Program.RunAsync("config", "put", "app/colour", value)).Code);
        CoordctlResult got = await Program.RunAsync("config", "get", "app/colour");
        return (got.Code, got.Output);
    }
}
