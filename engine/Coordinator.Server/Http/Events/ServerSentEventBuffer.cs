using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Coordinator.Server.Http;

/// <summary>
/// Encodes server-sent events with one JSON object each. The output is taken in chunks, so the buffer never grows to
/// the size of a large event.
/// </summary>
internal sealed class ServerSentEventBuffer
{
    /// <summary>A chunk of this size is sent without waiting for more data.</summary>
    private const int PieceBytes = 32 * 1024;

    private readonly ArrayBufferWriter<byte> _buffer = new(512);
    private bool _isTaken;

    public bool HasPiece => !_isTaken && _buffer.WrittenCount >= PieceBytes;

    /// <summary>Returns the bytes added since the last call. They are valid until more bytes are added.</summary>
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

    /// <summary>Adds an event's id and name, and the start of its data line.</summary>
    public void AddEventStart(string name, long? id)
    {
        if (id is { } number)
            Add(Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"id: {number}\n")));
        Add(Encoding.UTF8.GetBytes($"event: {name}\ndata: "));
    }

    /// <summary>
    /// Creates a writer for this buffer. If a chunk is taken, the writer is usable again after
    /// <see cref="ClearTaken"/>.
    /// </summary>
    public Utf8JsonWriter NewWriter()
    {
        ClearTaken();
        return new Utf8JsonWriter(_buffer, Answers.WriterOptions);
    }

    /// <summary>Frees the space of the taken chunk after it has been sent.</summary>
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

    /// <summary>Adds a comment line as a keep-alive. Readers ignore it.</summary>
    public void AddComment() => Add(":\n"u8);
}
