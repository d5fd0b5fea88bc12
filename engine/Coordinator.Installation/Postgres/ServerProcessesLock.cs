using System.Diagnostics;
using Coordinator.Grains;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// A lock on a file that all processes of a server hold: they inherit it from the program that starts them, and the kernel
/// lets go when the last of them has ended. Invariant: while one of them may write the cluster's files where it can't be seen, no other
/// server is started. PostgreSQL's own check goes by process ids and by shared memory, which a container has of its own.
/// </summary>
internal sealed class ServerProcessesLock(string folder)
{
    private readonly string _path = Path.Combine(folder, "postgres.server");

    /// <summary>Beside it, since a locked file can't be read: where the processes are (<see cref="LinuxProcess.Space"/>).</summary>
    private readonly string _spacePath = Path.Combine(folder, "postgres.server.space");

    /// <summary>Whether there are any in another container. What is left of a server here PostgreSQL finds itself.</summary>
    public bool AreElsewhere => OperatingSystem.IsLinux() && IsHeld && DurableFile.Read(_spacePath) != LinuxProcess.Space;

    private bool IsHeld
    {
        get
        {
            using FileStream? free = FileLock.TryTake(_path);
            return free is null;
        }
    }

    /// <summary>Lets the program, and all that it leaves running, hold the lock. Only for Linux.</summary>
    public void HoldBy(ProcessStartInfo start)
    {
        DurableFile.Write(_spacePath, LinuxProcess.Space);
        string program = start.FileName;
        start.FileName = "flock"; // Of util-linux, as setsid and setpriv.

        // Shared: one of the server before may hang, and harms nobody here.
        foreach (string argument in (string[])[program, _path, "-n", "-s"])
        {
            start.ArgumentList.Insert(0, argument);
        }
    }
}
