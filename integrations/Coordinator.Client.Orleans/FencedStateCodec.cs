using System.Buffers;
using Coordinator.Client.Orleans;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.Session;
using Orleans.Serialization.WireProtocol;
using OrleansCodeGen.Coordinator.Client.Orleans;

[assembly: TypeManifestProvider(typeof(FencedStateCodecRegistration))]

namespace Coordinator.Client.Orleans;

/// <summary>
/// Reads both fenced and unfenced state in Orleans' binary format, which does not store the state's type. Invariant: a
/// record that could be either kind is fenced, and marked as ambiguous, if it begins with a possible token.
/// </summary>
/// <remarks>
/// Fenced state has the fields 0 (token) and 1 (value). This codec adds a marker field, which earlier versions skip and
/// do not write. Only an unmarked record with exactly those two fields therefore needs a closer look.
/// </remarks>
internal sealed class FencedStateCodec<T>(ICodecProvider codecs, Serializer serializer) : IFieldCodec<FencedState<T>>
{
    private const uint MarkerDelta = 0xFE9CED;

    // Created on first use, because the codec of T can depend on this codec.
    private Codec_FencedState<T> Generated => field ??= new(codecs);

    public void WriteField<TBufferWriter>(ref Writer<TBufferWriter> writer, uint fieldIdDelta, Type? expectedType, FencedState<T>? value)
        where TBufferWriter : IBufferWriter<byte>
    {
        if (ReferenceCodec.TryWriteReferenceField(ref writer, fieldIdDelta, expectedType!, value!))
            return;
        writer.WriteStartObject(fieldIdDelta, expectedType!, typeof(FencedState<T>));
        Generated.Serialize(ref writer, value!);
        BoolCodec.WriteField(ref writer, MarkerDelta, true);
        writer.WriteEndObject();
    }

    public FencedState<T> ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference || field.FieldType == typeof(FencedState<T>))
            return Generated.ReadValue(ref reader, field);
        if (field.FieldType is not null || field.WireType != WireType.TagDelimited)
            return new() { Value = codecs.GetCodec<T>().ReadValue(ref reader, field) };
        // Stored state is the whole input, so only its one-byte header has been read.
        return reader.Position == 1 ? ReadRecord([field.Tag, .. reader.ReadBytes((uint)reader.Length - 1)]) : Generated.ReadValue(ref reader, field);
    }

    private FencedState<T> ReadRecord(byte[] record)
    {
        List<uint?> fields = FieldDeltasOf(record);
        if (fields is [.., MarkerDelta])
            return ReadFenced(record);
        if (fields is not [0, 1])
            return ReadUnfenced(record);
        // Unless T has the same two fields, an earlier version wrote this record as fenced state.
        if (TryRewrite(() => ReadUnfenced(record).Value) is not { } unfenced || FieldDeltasOf(unfenced) is not [0, 1, ..])
            return ReadFenced(record);
        if (TryRewrite(() => ReadFenced(record)) is not { } fenced)
            return ReadUnfenced(record);
        FencedState<T> state = ReadFenced(record);
        // The correct interpretation reproduces the record, possibly with more fields before the end tag.
        ReadOnlySpan<byte> content = record.AsSpan(..^1);
        bool fitsUnfenced = unfenced.AsSpan().StartsWith(content);
        ((IFencedState)state).IsAmbiguous = fitsUnfenced && state.Token != 0;
        return (fenced.AsSpan().StartsWith(content), fitsUnfenced) switch
        {
            (true, false) => state,
            (false, true) => ReadUnfenced(record),
            _ when IFencedState.CanBeToken(state.Token) || state is { Token: 0, Value: null } => state,
            _ when state.Token != 0 => ReadUnfenced(record),
            _ => throw IFencedState.Unreadable(typeof(T), "its bytes are valid both with and without a fencing token"),
        };
    }

    private FencedState<T> ReadUnfenced(byte[] record) => new() { Value = serializer.Deserialize<T>(record) };

    private FencedState<T> ReadFenced(byte[] record)
    {
        using SerializerSession session = serializer.SessionPool.GetSession();
        var reader = Reader.Create(record, session);
        Field header = reader.ReadFieldHeader();
        return Generated.ReadValue(ref reader, header);
    }

    /// <summary>Serializes one interpretation of a record, or returns null if the record does not fit it.</summary>
    private byte[]? TryRewrite<TValue>(Func<TValue> read)
    {
        try
        {
            return serializer.SerializeToArray(read());
        }
        // Codecs report a mismatch with many exception types.
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            return null;
        }
    }

    /// <summary>Returns the distances between an object's field IDs. Null marks the end of a base class.</summary>
    private List<uint?> FieldDeltasOf(byte[] record)
    {
        using SerializerSession session = serializer.SessionPool.GetSession();
        var reader = Reader.Create(record, session);
        List<uint?> deltas = [];
        if (reader.ReadFieldHeader().WireType != WireType.TagDelimited)
            return deltas;
        for (Field next = reader.ReadFieldHeader(); !next.IsEndObject; next = reader.ReadFieldHeader())
        {
            deltas.Add(next.HasFieldId ? next.FieldIdDelta : null);
            reader.SkipField(next);
        }
        return deltas;
    }
}

/// <summary>Registers <see cref="FencedStateCodec{T}"/>, which takes precedence over the generated codec.</summary>
internal sealed class FencedStateCodecRegistration : TypeManifestProviderBase
{
    protected override void ConfigureInner(TypeManifestOptions options) => options.FieldCodecs.Add(typeof(FencedStateCodec<>));
}
