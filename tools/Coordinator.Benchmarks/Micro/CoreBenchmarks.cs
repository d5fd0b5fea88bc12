using BenchmarkDotNet.Attributes;
using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Benchmarks.Micro;

/// <summary>Microbenchmarks for each step that the core performs for a write command.</summary>
#pragma warning disable CA1515 // BenchmarkDotNet makes a class that derives from it, in another assembly.
public class CoreBenchmarks
#pragma warning restore CA1515
{
    private const int ValueBytes = 100;
    private const long EntriesKept = 10_000;

    private static readonly ConfState Members = new() { Voters = [new PeerId(1), new PeerId(2), new PeerId(3)] };

    private readonly Command _command = new()
    {
        PutConfig = new PutConfig { Key = "bench/setting", Value = ByteString.CopyFrom(new byte[ValueBytes]) },
    };

    private readonly InMemoryRaftCluster _cluster = new(nodes: 3);
    private readonly RawNode _follower = new(new RaftOptions { Id = new PeerId(2), Storage = new MemoryStorage(Members), Seed = 2 });
    private readonly Message _heartbeat = new() { Type = MessageType.Heartbeat, From = new PeerId(1), To = new PeerId(2), Term = new Term(1) };
    private readonly MemoryStorage _log = new(Members);
    private readonly CoordinationState _state = CoordinationState.CreateBlank(Guid.Empty, group: 0);
    private readonly ApplyEffects _effects = new();
    private readonly Proposal[] _proposals;
    private readonly byte[] _encoded;

    public CoreBenchmarks()
    {
        _encoded = _command.ToByteArray();
        _proposals = [new Proposal(_encoded, 0)];
    }

    /// <summary>Measures a follower receiving a heartbeat and responding to it.</summary>
    [Benchmark]
    public int Step()
    {
        _follower.Step(_heartbeat);
        int messages = _follower.Ready().Messages.Count;
        _follower.Advance();
        return messages;
    }

    /// <summary>Measures the work of all three peers from a proposal to its commit on the leader.</summary>
    [Benchmark]
    public void Commit() => _cluster.Commit(_proposals);

    [Benchmark]
    public byte[] Encode() => _command.ToByteArray();

    [Benchmark]
    public object Decode() => Command.Parser.ParseFrom(_encoded);

    /// <summary>Measures applying one configuration change to the replicated state.</summary>
    [Benchmark]
    public object Apply()
    {
        _effects.Clear();
        long index = _state.AppliedIndex + 1;
        ApplyResult applied = _state.Apply(index, new Term(1), index, _command, _effects);
        return applied.Result is { Error: ErrorCode.Ok } result ? result : throw new InvalidOperationException($"The command was rejected: {applied.Result}");
    }

    /// <summary>Measures appending one entry to an in-memory log.</summary>
    [Benchmark]
    public void Append()
    {
        _log.Append([new Entry(new Term(1), _log.LastIndex + 1, EntryType.Normal, _encoded)]);
        if (_log.LastIndex - _log.FirstIndex > 2 * EntriesKept)
            _log.Compact(_log.LastIndex - EntriesKept);
    }
}
