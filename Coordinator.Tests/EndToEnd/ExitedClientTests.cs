using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Tests.Client;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests which grants a server ends when a client process on its machine is killed or paused.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Slow")]
[Trait("Category", "Processes")]
public sealed class ExitedClientTests : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    private readonly TestSiloFolder _home = new();
    private readonly List<int> _children = [];

    public void Dispose()
    {
        _children.ForEach(child => UnixSignals.Send(child, UnixSignal.Kill));
        _home.Dispose();
    }

    [LivenessFact]
    public async Task Only_the_default_session_of_a_killed_process_expires_before_its_TTL()
    {
        await using SiloProcess silo = SiloProcess.Start(_home, "--Coordinator:Host", "Embedded");
        await silo.ReadyAsync();
        await using CoordinatorClient client = new(
            new CoordinatorClientOptions { Endpoints = [_home.Address.ToString()], SessionTtl = WaitTimeout, RequestTimeout = WaitTimeout });
        using UserProcess killed = UserProcess.Start("abandon", $"{_home.Address}\nkilled"), paused = UserProcess.Start("abandon", $"{_home.Address}\npaused");
        _children.Add(int.Parse(await killed.ReadAsync(), CultureInfo.InvariantCulture));
        _children.Add(int.Parse(await paused.ReadAsync(), CultureInfo.InvariantCulture));

        UnixSignals.Send(paused.Pid, UnixSignal.Stop);
        long killedAt = Stopwatch.GetTimestamp();
        UnixSignals.Send(killed.Pid, UnixSignal.Kill);

        await using LockHandle freed = await client.Locks.AcquireAsync("killed/plain", WaitTimeout);
        Assert.True(Stopwatch.GetElapsedTime(killedAt) >= TimeSpan.FromSeconds(2), "The killed process's last writes had no time to finish.");
        await silo.WroteAsync("because its process has exited");
        Assert.Null(await client.Locks.TryAcquireAsync("paused/plain"));
        Assert.Null(await client.Locks.TryAcquireAsync("killed/opted-out"));
        Assert.Null(await client.Locks.TryAcquireAsync("killed/explicit"));
        Assert.Null(await client.Leases.TryAcquireAsync("killed/lease", "test", WaitTimeout));
    }
}
