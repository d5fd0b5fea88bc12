namespace Coordinator.Raft;

/// <summary>
/// The exception that is thrown when Raft reaches an impossible state because of corrupt memory, corrupt storage or a
/// bug. The peer must stop, because continuing could lose committed entries.
/// </summary>
public sealed class RaftInvariantException : Exception
{
    public RaftInvariantException()
    {
    }

    public RaftInvariantException(string message)
        : base(message)
    {
    }

    public RaftInvariantException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
