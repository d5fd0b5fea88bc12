using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using Coordinator.Benchmarks.Matrix.Machines;
using Microsoft.Win32.SafeHandles;

namespace Coordinator.Benchmarks.NetworkDelay;

/// <summary>
/// A network namespace whose IPv4 loopback packets pass through a TUN device, from which a thread returns them after a
/// delay. The kernel's netem would do the same, but the kernels of many virtual machines lack it.
/// </summary>
internal static class DelayedLoopback
{
    private const string Device = "delay0";
    private const int MaxPacketBytes = 65_535;
    private const int NewNetworkNamespace = 0x4000_0000, AttachTunDevice = 0x4004_54CA;
    private const short TunWithoutHeader = 0x1001, Readable = 1;

    /// <summary>Moves the calling thread into a new namespace, which lasts until the process exits.</summary>
    public static void Enter(TimeSpan delay)
    {
        Check(Unshare(NewNetworkNamespace));
        FileStream tun = new("/dev/net/tun", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite, bufferSize: 0);
        // A struct ifreq has 16 bytes for the name, followed by the flags.
        byte[] request = new byte[40];
        Encoding.ASCII.GetBytes(Device, request);
        MemoryMarshal.Write(request.AsSpan(16), TunWithoutHeader);
        Check(Control(tun.SafeFileHandle, AttachTunDevice, request));
        ShellCommandRunner.RunAsync($"""
            PATH=$PATH:/usr/sbin:/sbin
            ip link set lo up
            ip link set {Device} mtu {MaxPacketBytes} txqueuelen 10000 up
            cd /proc/sys/net/ipv4/conf
            echo 1 | tee all/route_localnet all/accept_local
            echo 0 | tee all/rp_filter {Device}/rp_filter
            ip route add 127.0.0.0/8 dev {Device} src 127.0.0.1 table 100
            ip rule add priority 1 iif lo ipproto tcp lookup 100
            ip rule add priority 2 lookup local
            ip rule delete priority 0
            """).GetAwaiter().GetResult();
        new Thread(() => Relay(tun, delay)) { IsBackground = true, Name = "Network delay" }.Start();
    }

    private static void Relay(FileStream tun, TimeSpan delay)
    {
        Queue<(byte[] Bytes, long SentAt)> packets = new();
        byte[] buffer = new byte[MaxPacketBytes];
        PollEntry entry = new((int)tun.SafeFileHandle.DangerousGetHandle(), Readable, 0);
        while (true)
        {
            TimeSpan left = packets.Count > 0 ? delay - Stopwatch.GetElapsedTime(packets.Peek().SentAt) : TimeSpan.FromSeconds(0.5);
            if (left <= TimeSpan.Zero)
                tun.Write(packets.Dequeue().Bytes);
            else if (Poll(ref entry, 1, new PollTimeout(0, (nint)left.TotalNanoseconds), 0) > 0)
                packets.Enqueue((buffer[..tun.Read(buffer)], Stopwatch.GetTimestamp()));
        }
    }

    private static void Check(int result)
    {
        if (result < 0)
            throw new IOException($"The delayed network could not be created: {new Win32Exception().Message}.");
    }

    [DllImport("libc", EntryPoint = "unshare", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Unshare(int flags);

    [DllImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Control(SafeFileHandle file, nuint command, [In, Out] byte[] argument);

    // The timeouts of .NET have a resolution of one millisecond.
    [DllImport("libc", EntryPoint = "ppoll")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Poll(ref PollEntry entry, nuint count, in PollTimeout timeout, nint signals);

    private readonly record struct PollEntry(int Descriptor, short Events, short ReturnedEvents);

    private readonly record struct PollTimeout(nint Seconds, nint Nanoseconds);
}
