using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Coordinator.Silo.Http;

/// <summary>
/// Encodes server-sent events with one JSON object each. They are taken in pieces, so the buffer never grows to the
/// size of a large event.
/// </summary>
internal sealed class ServerSentEventBuffer
{
    /// <summary>A piece of this size is sent without waiting for more.</summary>
    private const int PieceBytes = 32 * 1024;

    private readonly ArrayBufferWriter<byte> _buffer = new(512);
    private bool _isTaken;

    public bool HasPiece => !_isTaken && _buffer.WrittenCount >= PieceBytes;

    /// <summary>What was added since the last call; valid until something is added.</summary>
    public ReadOnlyMemory<byte> TakePiece()
    {
        if (_isTaken)
            return default;
        _isTaken = true;
        return _buffer.WrittenMemory;
    }

    public void Add(ReadOnlySpan<byte> text)
    {
        ClearTaken();
        _buffer.Write(text);
    }

    /// <summary>Adds the id and the name of an event, up to its data.</summary>
    public void AddEventStart(string name, long? id)
    {
        if (id is { } number)
            Add(Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"id: {number}\n")));
        Add(Encoding.UTF8.GetBytes($"event: {name}\ndata: "));
    }

    /// <summary>
    /// A writer into this buffer. It stays usable when a piece is taken in between, after <see cref="ClearTaken"/>.
    /// </summary>
    public Utf8JsonWriter NewWriter()
    {
        ClearTaken();
        return new Utf8JsonWriter(_buffer, Answers.WriterOptions);
    }

    /// <summary>Makes room for more when the taken piece has been sent.</summary>
    public void ClearTaken()
    {
        if (!_isTaken)
            return;
        _isTaken = false;
        _buffer.ResetWrittenCount();
    }

    public void AddEvent<T>(string name, long? id, JsonTypeInfo<T> type, T data)
    {
        AddEventStart(name, id);
        using (Utf8JsonWriter json = NewWriter())
            JsonSerializer.Serialize(json, data, type);
        Add("\n\n"u8);
    }

    /// <summary>A comment, which readers skip: it shows that the connection lives.</summary>
    public void AddComment() => Add(":\n"u8);
}
