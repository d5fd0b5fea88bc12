using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Replica.State;

/// <param name="OldVersion">0: there was none.</param>
/// <param name="NewVersion">0: there is none any more.</param>
internal readonly record struct AuditedChange(string Action, string Name, long OldVersion = 0, long NewVersion = 0);

/// <param name="UnixMs">The time of day; 0: nobody has noted it. It is not in the hash, and neither is what follows.</param>
/// <param name="SessionMetadata">What the session says of itself that has asked for it; of callers without a name that is all there is.</param>
internal sealed record AuditEntry(
    long Number, long EntryIndex, long AtUs, string Caller, string Address, AuditedChange Change, ByteString Hash, long UnixMs, string SessionMetadata)
{
    /// <summary>For comparisons of replicas.</summary>
    public ulong StateHash()
    {
        var hash = new StateHash((ulong)Number);
        hash.Add(EntryIndex);
        hash.Add(AtUs);
        hash.Add(UnixMs);
        hash.Add(Change.OldVersion);
        hash.Add(Change.NewVersion);
        foreach (string text in (ReadOnlySpan<string>)[Caller, Address, Change.Action, Change.Name, SessionMetadata])
            hash.Add(text);
        hash.Add(Hash.Span);
        return hash.Value;
    }
}

/// <summary>
/// Who has changed what, as the log has it. Invariants: numbers count up by one, and each hash is over the one before, so that a
/// record that was left out or altered is noticed; at most as many are kept as the policy says.
/// </summary>
internal sealed class AuditLog : ILargeList
{
    public const int KeptByDefault = 10_000;

    private const int DroppedMin = 1024;

    private const int PieceEntries = 256;

    private readonly List<AuditEntry> _entries = [];

    // Those before it are no longer kept, and dropped many at a time.
    private int _start;

    private readonly ArrayBufferWriter<byte> _hashed = new(256);
    private string _lastCaller = "";
    private string _lastAddress = "";
    private ulong _contentsHash;

    /// <summary>Of the next entry.</summary>
    public long NextNumber { get; private set; } = 1;

    /// <summary>Of the last entry, whether it is still kept or not.</summary>
    public ByteString LastHash { get; private set; } = ByteString.Empty;

    public int Count => _entries.Count - _start;

    /// <summary>The sum of the hashes of the records that are kept.</summary>
    ulong ILargeList.Hash => _contentsHash;

    /// <summary>Of the oldest that is kept; <see cref="NextNumber"/>: none is.</summary>
    public long FirstNumber => NextNumber - Count;

    public IEnumerable<AuditEntry> Entries => After(0);

    /// <summary>Those that are kept of the ones after this number. Costs nothing for those before.</summary>
    public IEnumerable<AuditEntry> After(long number) => _entries.Skip(_start + (int)Math.Clamp(number - FirstNumber + 1, 0, Count));

    /// <summary>The newest first; 0: all.</summary>
    public IEnumerable<AuditEntry> Before(long number)
    {
        for (long i = (number == 0 ? NextNumber : Math.Min(number, NextNumber)) - 1; i >= FirstNumber; i--)
            yield return _entries[_start + (int)(i - FirstNumber)];
    }

    /// <param name="kept">0: <see cref="KeptByDefault"/>.</param>
    public void Add(Identity? who, string sessionMetadata, AuditedChange change, in ApplyContext context, int kept)
    {
        // Thousands of records of one caller keep one text, not the one that came with each command.
        string caller = NameOf(who, context.Level);
        if (_lastCaller != caller)
            _lastCaller = caller;
        if (_lastAddress != (who?.Address ?? ""))
            _lastAddress = who?.Address ?? "";
        Restore(new AuditEntry(
            NextNumber, context.Index, context.LogTimeUs, _lastCaller, _lastAddress, change, HashOfNext(context.Index, change),
            context.UnixMs, context.Level >= FeatureLevels.TimesOfDay ? sessionMetadata : ""));
        for (int keptFrom = _entries.Count - (kept == 0 ? KeptByDefault : kept); _start < keptFrom; _start++)
            _contentsHash -= _entries[_start].StateHash();
        if (_start < Math.Max(DroppedMin, Count))
            return;
        _entries.RemoveRange(0, _start);
        _start = 0;
    }

    private static string NameOf(Identity? who, int level) => who is null ? ""
        : level >= FeatureLevels.OperatorsToldApart ? AccessRules.RecordedName(who)
        : who.Name;

    /// <summary>From a snapshot, before the entries.</summary>
    public void StartAt(long nextNumber, ByteString lastHash) => (NextNumber, LastHash) = (nextNumber, lastHash);

    public void Restore(AuditEntry entry)
    {
        _entries.Add(entry);
        _contentsHash += entry.StateHash();
        StartAt(entry.Number + 1, entry.Hash);
    }

    public IReadOnlyList<Action<SnapshotWriter>> Share()
    {
        AuditEntry[] entries = [.. CollectionsMarshal.AsSpan(_entries)[_start..]];
        var pieces = new Action<SnapshotWriter>[(entries.Length + PieceEntries - 1) / PieceEntries];
        for (int i = 0; i < pieces.Length; i++)
        {
            int first = i * PieceEntries;
            pieces[i] = writer =>
            {
                foreach (AuditEntry entry in entries.AsSpan(first, Math.Min(PieceEntries, entries.Length - first)))
                    SnapshotAccess.Write(entry, FeatureLevels.TimesOfDay, writer);
            };
        }
        return pieces;
    }

    public static AuditRecord Describe(AuditEntry entry, long nowUs) => new()
    {
        Number = entry.Number,
        EntryIndex = entry.EntryIndex,
        AgoUs = Math.Max(0, nowUs - entry.AtUs),
        Caller = entry.Caller,
        Address = entry.Address,
        Action = entry.Change.Action,
        Name = entry.Change.Name,
        OldVersion = entry.Change.OldVersion,
        NewVersion = entry.Change.NewVersion,
        Hash = entry.Hash,
        UnixMs = entry.UnixMs,
        SessionMetadata = entry.SessionMetadata,
    };

    /// <summary>
    /// SHA-256 of: the hash before; number, entry, old and new version as 64-bit little-endian numbers; caller, address, action
    /// and name, each with its length in UTF-8 before it as 32 bits.
    /// </summary>
    private ByteString HashOfNext(long entryIndex, in AuditedChange change)
    {
        _hashed.ResetWrittenCount();
        _hashed.Write(LastHash.Span);
        foreach (long number in (ReadOnlySpan<long>)[NextNumber, entryIndex, change.OldVersion, change.NewVersion])
        {
            BinaryPrimitives.WriteInt64LittleEndian(_hashed.GetSpan(sizeof(long)), number);
            _hashed.Advance(sizeof(long));
        }
        foreach (string text in (ReadOnlySpan<string>)[_lastCaller, _lastAddress, change.Action, change.Name])
        {
            BinaryPrimitives.WriteInt32LittleEndian(_hashed.GetSpan(sizeof(int)), Encoding.UTF8.GetByteCount(text));
            _hashed.Advance(sizeof(int));
            Encoding.UTF8.GetBytes(text, _hashed);
        }
        return UnsafeByteOperations.UnsafeWrap(SHA256.HashData(_hashed.WrittenSpan));
    }
}
