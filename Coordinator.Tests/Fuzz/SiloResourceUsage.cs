using System.Globalization;

namespace Coordinator.Tests.Fuzz;

/// <summary>The resident memory and socket count of a process, as the kernel reports them.</summary>
internal readonly record struct SiloResourceUsage(long ResidentBytes, int Sockets)
{
    public static SiloResourceUsage Of(int pid) => new(ResidentBytesOf(pid), SocketsOf(pid));

    private static long ResidentBytesOf(int pid)
    {
        string line = File.ReadLines($"/proc/{pid}/status").First(line => line.StartsWith("VmRSS:", StringComparison.Ordinal));
        return long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture) * 1024;
    }

    private static int SocketsOf(int pid) => Directory.EnumerateFileSystemEntries($"/proc/{pid}/fd")
        .Count(fd => new FileInfo(fd).LinkTarget?.StartsWith("socket:", StringComparison.Ordinal) == true);
}
