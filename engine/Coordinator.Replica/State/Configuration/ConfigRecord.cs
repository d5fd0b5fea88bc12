using System.Runtime.InteropServices;
using System.Text;
using Google.Protobuf;

namespace Coordinator.Replica.State;

/// <summary>
/// What a key was from one revision to the next that changed it. Never changed: the present and the history share it.
/// Invariant: version 1 when create and modify revision are one, otherwise create revision &lt; modify revision ≤ the
/// group's.
/// </summary>
internal class ConfigRecord
{
    // Without the object around it, which a million keys would keep a million times.
    private readonly byte[] _value;

    private protected ConfigRecord(ByteString value, string contentType, long version, long createRevision, long modifyRevision, long modifyUnixMs)
    {
        _value = ArrayOf(value);
        ContentType = contentType;
        Version = version;
        CreateRevision = createRevision;
        ModifyRevision = modifyRevision;
        ModifyUnixMs = modifyUnixMs;
    }

    public ByteString Value => UnsafeByteOperations.UnsafeWrap(_value);

    public ReadOnlySpan<byte> ValueSpan => _value;

    public string ContentType { get; }

    /// <summary>1 when the key was created, +1 with each put.</summary>
    public long Version { get; }

    public long CreateRevision { get; }

    public long ModifyRevision { get; }

    /// <summary>The time of day of <see cref="ModifyRevision"/>; 0: nobody has noted it.</summary>
    public long ModifyUnixMs { get; }

    /// <summary>The key ends with this session; 0: it is bound to none.</summary>
    public virtual long SessionId => 0;

    /// <summary>The identity that has put it, and whose quota it counts for; null: that of nobody.</summary>
    public virtual string? Writer => null;

    /// <param name="sessionId">0: the key is bound to none.</param>
    public static ConfigRecord Of(
        ByteString value, string contentType, long version, long createRevision, long modifyRevision, long sessionId, string? writer = null,
        long modifyUnixMs = 0) =>
        sessionId != 0 ? new BoundConfigRecord(value, contentType, version, createRevision, modifyRevision, modifyUnixMs, sessionId, writer)
        : writer is not null ? new OwnedConfigRecord(value, contentType, version, createRevision, modifyRevision, modifyUnixMs, writer)
        : new ConfigRecord(value, contentType, version, createRevision, modifyRevision, modifyUnixMs);

    /// <summary>Bytes that a quota counts for the key.</summary>
    public long SizeWith(string key) => Encoding.UTF8.GetByteCount(key) + _value.Length + Encoding.UTF8.GetByteCount(ContentType);

    public ulong HashWith(string key)
    {
        var hash = new StateHash(StateHash.Of(key));
        hash.Add(_value);
        hash.Add(ContentType);
        hash.Add(Version);
        hash.Add(CreateRevision);
        hash.Add(ModifyRevision);
        hash.Add(SessionId);
        if (Writer is { } writer)
            hash.Add(writer);
        if (ModifyUnixMs != 0)
            hash.Add(ModifyUnixMs);
        return hash.Value;
    }

    // What was read from a message or a snapshot is the whole of an array that nobody changes.
    private static byte[] ArrayOf(ByteString value) =>
        MemoryMarshal.TryGetArray(value.Memory, out ArraySegment<byte> whole) && whole.Count == whole.Array!.Length
            ? whole.Array
            : value.ToByteArray();
}

/// <summary>Of a key that somebody has put. A type of its own, as the next: a million keys that are nobody's need no room for a name.</summary>
internal class OwnedConfigRecord(
    ByteString value, string contentType, long version, long createRevision, long modifyRevision, long modifyUnixMs, string? writer)
    : ConfigRecord(value, contentType, version, createRevision, modifyRevision, modifyUnixMs)
{
    public override string? Writer { get; } = writer;
}

/// <summary>Of a key that ends with a session.</summary>
internal sealed class BoundConfigRecord(
    ByteString value, string contentType, long version, long createRevision, long modifyRevision, long modifyUnixMs, long sessionId,
    string? writer)
    : OwnedConfigRecord(value, contentType, version, createRevision, modifyRevision, modifyUnixMs, writer)
{
    public override long SessionId { get; } = sessionId;
}
