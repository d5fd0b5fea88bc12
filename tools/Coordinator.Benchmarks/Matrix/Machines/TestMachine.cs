using System.Diagnostics;
using System.Globalization;

namespace Coordinator.Benchmarks.Matrix.Machines;

/// <summary>
/// A test machine with its own network, pid, mount, IPC and UTS namespaces, <c>/dev/shm</c> and boot id. Shortcuts
/// between processes on the same machine therefore cannot hide a failure. Only its files survive a power loss.
/// </summary>
internal sealed class TestMachine(char letter)
{
    private const string Subnet = "10.77.0";
    private const int MaxMachines = 5;
    private const int ClientHost = (2 * MaxMachines) + 1;

    private int _host = letter - 'a' + 1;
    private Process? _namespaces;
    private int _init;

    /// <summary>The address of this process.</summary>
    public static string ClientAddress => $"{Subnet}.{ClientHost}";

    public char Letter => letter;

    public string Name => $"machine-{letter}";

    public string Address => $"{Subnet}.{_host}";

    public string Folder { get; } = $"/run/{Guid.NewGuid():N}";

    /// <summary>The database's file system, which is in memory and has a fixed size.</summary>
    public string Disk => $"{Folder}/disk";

    /// <summary>The server, application instance or etcd member.</summary>
    public SupervisedProcess? Server { get; set; }

    public SupervisedProcess? Database { get; set; }

    public IEnumerable<SupervisedProcess> Services => new[] { Database, Server }.OfType<SupervisedProcess>();

    public bool IsOn => _namespaces is not null;

    /// <summary>Creates the bridge that connects the machines and this process. It has no default route.</summary>
    public static Task CreateNetworkAsync() => ShellCommandRunner.RunAsync($"""
        mount -n -t tmpfs -o mode=755 tmpfs /run
        mount -n -t tmpfs tmpfs /dev/shm
        ip link add bridge0 type bridge
        # A bridge without ports loses its carrier.
        ip link add idle0 master bridge0 up type veth peer name idle1
        ip link set idle1 up
        {Configure("bridge0", ClientHost)}
        """);

    /// <summary>Returns a command line that runs a command on this machine.</summary>
    public string[] Enter(params string[] command) =>
    [
        "nsenter", "--target", $"{_init}", "--net", "--pid", "--mount", "--ipc", "--uts",
        "env", $"--chdir={Folder}", $"HOME={Folder}", $"TMPDIR={Folder}/tmp", .. command,
    ];

    /// <summary>Boots the machine if it is off, removes all injected failures, and starts its services.</summary>
    public async Task RepairAsync()
    {
        if (!IsOn)
            await BootAsync();
        await ReconnectAsync();
        File.Delete($"{Disk}/filler");
        foreach (SupervisedProcess service in Services)
            service.EnsureRunning();
    }

    /// <summary>Removes the link before it kills the processes, so that no connection is closed.</summary>
    public async Task PowerOffAsync()
    {
        if (_namespaces is not { } namespaces)
            return;
        _namespaces = null;
        await ShellCommandRunner.RunAsync($"ip link delete {Name}");
        await Task.WhenAll(Services.Select(service => service.KillAsync()));
        ProcessTree.Signal(_init, ProcessTree.Kill);
        await namespaces.WaitForExitAsync();
        namespaces.Dispose();
    }

    /// <summary>Powers the machine off and deletes its files.</summary>
    public async Task EraseAsync()
    {
        await PowerOffAsync();
        if (!Directory.Exists(Disk))
            return;
        await ShellCommandRunner.RunAsync($"umount -n -l {Disk}");
        Directory.Delete(Folder, recursive: true);
    }

    /// <summary>Switches between the machine's two addresses. The machine must be off.</summary>
    public void ChangeAddress() => _host += _host > MaxMachines ? -MaxMachines : MaxMachines;

    /// <summary>
    /// Applies an nftables rule to incoming packets. Unlike an outgoing drop, the sender cannot see it.
    /// </summary>
    public Task FilterAsync(string rule) => ShellCommandRunner.RunAsync(Enter("nft", $"add rule ip failures incoming {rule}"));

    public Task ReconnectAsync() => ShellCommandRunner.RunAsync(Enter("nft", "flush chain ip failures incoming"));

    /// <summary>Replaces all rules in one step, so that only the packets of the given machines are dropped.</summary>
    public Task DropOnlyFromAsync(IEnumerable<TestMachine> others) => ShellCommandRunner.RunAsync(Enter(
        "nft", "flush chain ip failures incoming" + string.Concat(others.Select(other => $"; add rule ip failures incoming ip saddr {other.Address} drop"))));

    /// <summary>Makes a host name resolve to another machine until the next call or boot.</summary>
    public void SetHostName(string name, TestMachine target)
    {
        // The file is mounted, so it cannot be replaced. Without truncation, a concurrent lookup always finds the name.
        using StreamWriter hosts = new(File.OpenWrite($"{Folder}/hosts"));
        hosts.Write($"127.0.0.1 localhost\n{Address} {Name}\n{target.Address,-15} {name}\n");
    }

    public Task FillDiskAsync() => ShellCommandRunner.RunAsync($"LC_ALL=C cat /dev/zero 2>&1 >{Disk}/filler | grep 'No space left'");

    // Without static neighbors, a failed ARP request would report a lost machine as unreachable.
    private static string Configure(string device, int own) => $"""
        ip -batch - <<END
        link set lo up
        link set {device} address 02:00:00:00:00:{own:x2} up
        address add {Subnet}.{own}/24 dev {device}
        {string.Join('\n', Enumerable.Range(1, ClientHost).Select(host => $"neighbor replace {Subnet}.{host} lladdr 02:00:00:00:00:{host:x2} dev {device}"))}
        END
        """;

    private async Task BootAsync()
    {
        if (!Directory.Exists(Disk))
            await ShellCommandRunner.RunAsync($"umask 022; mkdir -p {Disk} {Folder}/tmp; mount -n -t tmpfs -o size=512m tmpfs {Disk}");
        Process namespaces = ShellCommandRunner.Start(["unshare", "--net", "--pid", "--mount", "--ipc", "--uts", "--fork", "bash", "-ec", $$"""
            read -r pid _ </proc/self/stat
            mount -n -t proc proc /proc
            mount -n -t sysfs sysfs /sys
            mount -n -t tmpfs tmpfs /dev/shm
            hostname {{Name}}
            echo {{Guid.NewGuid()}} >{{Folder}}/boot_id
            mount -n --bind {{Folder}}/boot_id /proc/sys/kernel/random/boot_id
            printf '127.0.0.1 localhost\n{{Address}} {{Name}}\n' >{{Folder}}/hosts
            mount -n --bind {{Folder}}/hosts /etc/hosts
            nft 'add table ip failures; add chain ip failures incoming { type filter hook input priority 0; }'
            echo $pid
            sleep infinity & wait
            """]);
        string pid = await namespaces.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException($"{Name} did not boot: {await namespaces.StandardError.ReadToEndAsync()}");
        _init = int.Parse(pid, CultureInfo.InvariantCulture);
        await ShellCommandRunner.RunAsync($"ip link add {Name} master bridge0 up type veth peer name eth0 netns {_init}");
        _namespaces = namespaces;
        await ShellCommandRunner.RunAsync(Enter("sh", "-ec", Configure("eth0", _host)));
    }
}
