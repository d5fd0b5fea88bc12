using Coordinator.Raft;

namespace Coordinator.Benchmarks;

/// <summary>
/// An in-memory Raft cluster with synchronous storage and instant message delivery, which isolates the cost of the Raft
/// core.
/// </summary>
internal sealed class InMemoryRaftCluster
{
    private const long EntriesKept = 10_000;

    private readonly RawNode[] _nodes;
    private readonly MemoryStorage[] _storages;
    private readonly Queue<Message> _messages = new();

    public InMemoryRaftCluster(int nodes)
    {
        var members = new ConfState { Voters = [.. Enumerable.Range(1, nodes).Select(id => new PeerId(id))] };
        _storages = [.. members.Voters.Select(_ => new MemoryStorage(members))];
        _nodes = [.. members.Voters.Select((id, at) => new RawNode(new RaftOptions
        {
            Id = id,
            Storage = _storages[at],
            Seed = (ulong)id.Value,
        }))];
        Leader.Campaign();
        Run();
        if (!Leader.IsLeader)
            throw new InvalidOperationException("No leader was elected.");
    }

    private RawNode Leader => _nodes[0];

    public void Commit(ReadOnlySpan<Proposal> proposals)
    {
        if (Leader.Propose(proposals) != ProposalResult.Appended)
            throw new InvalidOperationException("The leader rejected a proposal.");
        Run();
        if (Leader.CommitIndex != Leader.LastIndex)
            throw new InvalidOperationException("A proposal was not committed.");
    }

    private void Run()
    {
        bool busy = true;
        while (busy)
        {
            busy = false;
            for (int at = 0; at < _nodes.Length; at++)
                busy |= Drain(_nodes[at], _storages[at]);
            while (_messages.TryDequeue(out Message? message))
            {
                _nodes[message.To.Value - 1].Step(message);
                busy = true;
            }
        }
    }

    private bool Drain(RawNode node, MemoryStorage storage)
    {
        if (!node.HasReady)
            return false;
        Ready ready = node.Ready();
        if (!ready.HardState.IsEmpty)
            storage.SetHardState(ready.HardState);
        storage.Append(ready.Entries);
        foreach (Message message in ready.Messages)
            _messages.Enqueue(message);
        node.Advance();
        if (node.AppliedIndex - storage.FirstIndex > 2 * EntriesKept)
            storage.Compact(node.AppliedIndex - EntriesKept);
        return true;
    }
}
