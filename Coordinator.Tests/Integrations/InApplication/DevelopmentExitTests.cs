using System.Globalization;
using Coordinator.Client;
using Coordinator.Client.Liveness;
using Coordinator.InApplication;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Upgrade;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests the exit detection of Windows and macOS. On Linux, the programs are forced to use it too.</summary>
[Trait("Category", "Slow")]
[Trait("Category", "Processes")]
public sealed class DevelopmentExitTests(PostgresServer server) : InApplicationTest(server)
{
    internal const string Program = "development-exit";

    [Fact]
    public async Task A_killed_instance_blocks_neither_a_running_instance_nor_the_next_start()
    {
        long token;
        using (UserProcess first = Start(Environments.Development))
            token = await ReadTokenAsync(first);

        using UserProcess restarted = Start(Environments.Development);
        Assert.True(await ReadTokenAsync(restarted) > token);
        using UserProcess other = Start(Environments.Development);
        await other.ReadAsync("waiting");
        using (System.Diagnostics.Process process = System.Diagnostics.Process.GetProcessById(restarted.Pid))
            process.Kill();

        Assert.True(await ReadTokenAsync(other) > token);
    }

    [Fact]
    public async Task Other_environments_do_not_detect_exits()
    {
        using UserProcess instance = Start(Environments.Staging);

        Assert.Equal("detects exits: False", await instance.ReadAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_living_process_never_appears_exited_and_only_a_process_with_file_locks_creates_a_file(bool hasFileLocks)
    {
        PortableLivenessFolder folder = new(Path.Combine(Folder, "liveness"));
        using LivenessFile? alive = folder.TryCreate("alive");
        Assert.NotNull(alive);

        using UserProcess other = UserProcess.Start(Program, $"{folder.Path}\n{hasFileLocks}");

        Assert.Equal($"exited: False, created: {hasFileLocks || OperatingSystem.IsWindows()}", await other.ReadAsync());
    }

    internal static void ProbeFolder(string path, bool hasFileLocks)
    {
        AppContext.SetSwitch("System.IO.DisableFileLocking", !hasFileLocks);
        PortableLivenessFolder folder = new(path);
        using LivenessFile? own = folder.TryCreate("other");
        Console.WriteLine($"exited: {folder.ProvesExit("alive")}, created: {own is not null}");
    }

    /// <summary>Holds a lock with the TTL that the guide recommends for debugging.</summary>
    internal static async Task HoldLockAsync(string connectionString, string folder, string environment)
    {
        LivenessFolder.Shared = null;
        Environment.SetEnvironmentVariable("XDG_DATA_HOME", folder);
        HostApplicationBuilder builder = Empty();
        builder.Environment.EnvironmentName = environment;
        builder.Configuration["Coordinator:SessionTtl"] = "00:10:00";
        ServingInstanceProgram.AddCoordinator(builder, connectionString, folder, nameof(InstanceConnections.ThroughDatabase));
        using IHost host = builder.Build();
        await Console.Out.WriteLineAsync($"detects exits: {LivenessFolder.Shared is not null}");
        await host.StartAsync();
        await using LockHandle? free = await Of(host).Locks.TryAcquireAsync("orders");
        if (free is null)
            await Console.Out.WriteLineAsync("waiting");
        await using LockHandle held = free ?? await Of(host).Locks.AcquireAsync("orders", WaitTimeout);
        await Console.Out.WriteLineAsync($"token {held.FencingToken}");
        await Console.In.ReadLineAsync();
    }

    private static async Task<long> ReadTokenAsync(UserProcess instance) =>
        long.Parse((await instance.ReadAsync("token ")).Split(' ')[1], CultureInfo.InvariantCulture);

    private UserProcess Start(string environment) => UserProcess.Start(Program, $"{ConnectionString}\n{Folder}\n{environment}");
}
