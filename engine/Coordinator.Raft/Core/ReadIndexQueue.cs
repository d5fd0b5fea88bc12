using System.Buffers.Binary;
using Coordinator.Raft.Quorum;

namespace Coordinator.Raft.Core;

/// <summary>
/// Holds read requests until a quorum confirms that this peer was the leader when they arrived (thesis §6.4).
/// </summary>
/// <remarks>
/// Each request has a position in the queue. A heartbeat carries the last position, and its response confirms all
/// requests up to that position. Requests up to <c>_confirmed</c> have been served, and <c>_waiting[0]</c> is at
/// position <c>_confirmed + 1</c>.
/// </remarks>
internal sealed class ReadIndexQueue
{
    private readonly Dictionary<PeerId, long> _acknowledged = [];
    private readonly List<(Message Request, long Index)> _waiting = [];
    private long _confirmed;

    public bool IsEmpty => _waiting.Count == 0;

    private long LastPosition => _confirmed + _waiting.Count;

    /// <summary>
    /// Adds a request with the commit index at its arrival. The read must reflect at least that index.
    /// </summary>
    public void Add(Message request, long commitIndex) => _waiting.Add((request, commitIndex));

    /// <summary>
    /// Returns the context to send with a heartbeat. Responses that echo this context confirm all read requests that
    /// are now waiting. The context is empty if no request is waiting.
    /// </summary>
    public ReadOnlyMemory<byte> HeartbeatContext()
    {
        if (_waiting.Count == 0)
        {
            return default;
        }

        byte[] context = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(context, LastPosition);
        return context;
    }

    public void AcknowledgeAll(PeerId from) => _acknowledged[from] = LastPosition;

    public void Acknowledge(PeerId from, ReadOnlySpan<byte> heartbeatContext)
    {
        if (heartbeatContext.Length == sizeof(long))
        {
            long position = BinaryPrimitives.ReadInt64LittleEndian(heartbeatContext);
            _acknowledged[from] = Math.Max(_acknowledged.GetValueOrDefault(from), position);
        }
    }

    /// <summary>Removes and returns the requests that a quorum has confirmed, oldest first.</summary>
    public IReadOnlyList<(Message Request, long Index)> TakeConfirmed(JointConfig voters)
    {
        if (_waiting.Count == 0)
        {
            return [];
        }

        long position = voters.CommittedIndex(id => _acknowledged.TryGetValue(id, out long p) ? p : null);
        int count = (int)(Math.Min(position, LastPosition) - _confirmed);
        if (count <= 0)
        {
            return [];
        }

        List<(Message, long)> taken = _waiting.GetRange(0, count);
        _waiting.RemoveRange(0, count);
        _confirmed += count;
        return taken;
    }

    public void Clear()
    {
        _acknowledged.Clear();
        _waiting.Clear();
        _confirmed = 0;
    }
}
