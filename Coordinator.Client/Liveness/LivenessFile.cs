namespace Coordinator.Client.Liveness;

/// <summary>
/// A file that this process keeps locked. The kernel releases the lock when the process exits, which proves the exit to
/// other processes (safety rule 13). This type is not thread-safe.
/// </summary>
/// <remarks>
/// Invariant: while its process lives, a file contains its own identity only if the file is locked. A missing, empty or
/// copied file therefore proves nothing.
/// </remarks>
internal abstract class LivenessFile : IDisposable
{
    /// <summary>Removes the file without signaling an exit. A file that cannot be emptied stays locked.</summary>
    public abstract void Dispose();

    /// <summary>Closes the file as the kernel does when the process exits. Tests call it to simulate an exit.</summary>
    internal abstract void Close();
}
