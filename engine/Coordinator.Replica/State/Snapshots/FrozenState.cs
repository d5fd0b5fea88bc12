using System.Buffers;
using Coordinator.Raft;

namespace Coordinator.Replica.State;

/// <summary>
/// A state as it was at one index, to be written as a snapshot by another thread while the state goes on. Sessions and what
/// they hold are bytes already; the results of their requests and the configuration, which can be large, are shared with the
/// state and never change here.
/// </summary>
public sealed class FrozenState
{
    private const int PieceBytes = 256 * 1024;

    private readonly ArrayBufferWriter<byte> _beginning;

    // Each belongs before the byte of the beginning at that place.
    private readonly List<(int At, ReadOnlyMemory<StoredRequest> Results)> _results = [];

    // Likewise, all of them behind the results.
    private readonly List<(int At, IReadOnlyList<Action<SnapshotWriter>> Pieces)> _lists = [];
    private readonly SortedBlocks<string, ConfigRecord, OrdinalOrder> _records;
    private readonly ConfigChange[] _changes;
    private readonly int _level;

    internal FrozenState(CoordinationState state, int expectedBytes)
    {
        Index = state.AppliedIndex;
        Term = state.AppliedTerm;
        ConfState = state.Membership.ConfState;
        _level = state.FeatureLevel;
        _beginning = new ArrayBufferWriter<byte>(expectedBytes);
        var writer = new SnapshotWriter(_beginning);
        StateSnapshot.WriteUpToConfig(
            state, writer,
            results =>
            {
                if (results.Count > 0)
                    _results.Add(((int)writer.Length, results.Share()));
            },
            list => _lists.Add(((int)writer.Length, list.Share())));
        writer.Flush();
        _records = state.Config.Records.Copy();
        _changes = state.Config.History.Copy();
    }

    public long Index { get; }

    public Term Term { get; }

    public ConfState ConfState { get; }

    /// <summary>Of what was written when it was made.</summary>
    public int BeginningBytes => _beginning.WrittenCount;

    /// <summary>The bytes that <see cref="CoordinationState.WriteSnapshot"/> would have written then.</summary>
    public void WriteSnapshot(IBufferWriter<byte> output) => WriteAll(output);

    /// <summary>
    /// The same bytes, in pieces of one size but the last: for a state of any size it takes no more memory than two of them. Each is
    /// valid until the next is asked for.
    /// </summary>
    public IEnumerable<ReadOnlyMemory<byte>> InPieces(int bytes)
    {
        var (written, rest) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        var writer = new SnapshotWriter(written);
        foreach (bool isLast in WriteParts(writer))
        {
            while (written.WrittenCount >= bytes || (isLast && written.WrittenCount > 0))
            {
                int piece = Math.Min(bytes, written.WrittenCount);
                yield return written.WrittenMemory[..piece];
                rest.ResetWrittenCount();
                rest.Write(written.WrittenSpan[piece..]);
                (written, rest) = (rest, written);
                writer.GoOnTo(written);
            }
        }
    }

    internal ulong ComputeHash() => WriteAll(output: null).Hash;

    private SnapshotWriter WriteAll(IBufferWriter<byte>? output)
    {
        var writer = new SnapshotWriter(output);
        foreach (bool isLast in WriteParts(writer))
            continue;
        return writer;
    }

    /// <returns>After each part, whether it was the last.</returns>
    private IEnumerable<bool> WriteParts(SnapshotWriter writer)
    {
        int written = 0;
        foreach ((int at, ReadOnlyMemory<StoredRequest> results) in _results)
        {
            while (WriteBeginning(writer, ref written, at))
                yield return false;
            SnapshotSessions.Write(results.Span, writer);
            yield return false;
        }
        foreach ((int at, IReadOnlyList<Action<SnapshotWriter>> pieces) in _lists.Append((_beginning.WrittenCount, [])))
        {
            while (WriteBeginning(writer, ref written, at))
                yield return false;
            foreach (Action<SnapshotWriter> write in pieces)
            {
                write(writer);
                yield return false;
            }
        }
        SortedBlocks<string, ConfigRecord, OrdinalOrder>.Cursor records = _records.All();
        while (records.MoveNext())
        {
            SnapshotConfig.Write(records.Key, records.Current, _level, writer);
            yield return false;
        }
        writer.Int32(_changes.Length);
        for (int i = _changes.Length - 1; i >= 0; i--)
        {
            SnapshotHistory.Write(_changes[i], _level, writer);
            yield return false;
        }
        writer.Finish();
        yield return true;
    }

    /// <summary>The next piece of the beginning, up to a place in it.</summary>
    /// <returns>False: it was written that far already.</returns>
    private bool WriteBeginning(SnapshotWriter writer, ref int written, int until)
    {
        int piece = Math.Min(PieceBytes, until - written);
        writer.Written(_beginning.WrittenSpan.Slice(written, piece));
        written += piece;
        return piece > 0;
    }
}
