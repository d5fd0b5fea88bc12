namespace Coordinator.Grains;

/// <summary>Reassembles messages whose parts can arrive in any order.</summary>
/// <remarks>Invariant: only the latest message of each sender is kept, and its size is bounded.</remarks>
internal sealed class MessageReassembler
{
    public const int PartBytes = 256 * 1024;

    private const int MaxParts = 16_384;

    private readonly Dictionary<long, Message> _messages = [];
    private long _received;

    public int Unfinished => _messages.Count;

    /// <summary>Adds a part.</summary>
    /// <returns>The complete message if this was its last missing part, or <see langword="null"/> otherwise.</returns>
    /// <exception cref="ArgumentException">The part number, part count or size is invalid.</exception>
    public byte[]? Add(long sender, long number, int part, int parts, byte[] bytes)
    {
        if (parts is < 1 or > MaxParts || part < 0 || part >= parts || bytes.Length > PartBytes)
            throw new ArgumentException($"Part {part} of {parts} with {bytes.Length} bytes is not valid.", nameof(part));
        if (!_messages.TryGetValue(sender, out Message? message) || message.Number < number)
            _messages[sender] = message = new Message(number, new byte[parts][], _received);
        if (message.Number != number || message.Parts.Length != parts || message.Parts[part] is not null)
            return null;
        message.Parts[part] = bytes;
        message.LastPart = ++_received;
        if (++message.Count < parts)
            return null;
        _messages.Remove(sender);
        ForgetOlderThan(message);
        return [.. message.Parts.SelectMany(one => one!)];
    }

    /// <summary>
    /// Drops each incomplete message that has received no part since the transfer of the given complete message began.
    /// The sender of such a stalled message has probably failed.
    /// </summary>
    private void ForgetOlderThan(Message whole)
    {
        foreach ((long sender, Message message) in _messages.ToArray())
        {
            if (message.LastPart <= whole.Began)
                _messages.Remove(sender);
        }
    }

    public static IEnumerable<byte[]> Split(byte[] message) => message.Chunk(PartBytes);

    private sealed class Message(long number, byte[]?[] parts, long began)
    {
        public long Number => number;

        public byte[]?[] Parts => parts;

        public int Count { get; set; }

        /// <summary>The total number of parts received from all senders before this message started.</summary>
        public long Began => began;

        public long LastPart { get; set; }
    }
}
