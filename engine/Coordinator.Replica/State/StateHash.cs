using System.Buffers.Binary;
using System.Numerics;

namespace Coordinator.Replica.State;

/// <summary>
/// A 64-bit hash of a sequence of numbers, strings and bytes. Unlike the runtime's hash codes, it is the same in every
/// process and on every machine. It detects accidental differences between replicas (safety rule 9) and is not
/// collision-resistant.
/// </summary>
internal struct StateHash(ulong value)
{
    private const ulong Prime1 = 0x9E3779B185EBCA87;
    private const ulong Prime2 = 0xC2B2AE3D27D4EB4F;
    private const int CharsPerWord = sizeof(ulong) / sizeof(char);

    public ulong Value { get; private set; } = value;

    public static ulong Of(string text)
    {
        var hash = new StateHash(Prime1);
        hash.Add(text);
        return hash.Value;
    }

    public static ulong Of(ReadOnlySpan<byte> bytes)
    {
        var hash = new StateHash(Prime2);
        hash.Add(bytes);
        return hash.Value;
    }

    public void Add(ulong word)
    {
        ulong mixed = (Value ^ BitOperations.RotateLeft(word * Prime2, 31)) * Prime1;
        Value = mixed ^ (mixed >> 29);
    }

    public void Add(long word) => Add((ulong)word);

    public void Add(string text)
    {
        Add((ulong)text.Length);
        ReadOnlySpan<char> rest = text;
        for (; rest.Length >= CharsPerWord; rest = rest[CharsPerWord..])
            Add(((ulong)rest[0] << 48) | ((ulong)rest[1] << 32) | ((ulong)rest[2] << 16) | rest[3]);
        if (rest.IsEmpty)
            return;
        // The last word overlaps the previous one. Stored hashes depend on that overlap.
        ulong word = 0;
        foreach (char c in text.AsSpan(Math.Max(0, text.Length - CharsPerWord)))
            word = (word << 16) | c;
        Add(word);
    }

    public void Add(ReadOnlySpan<byte> bytes)
    {
        Add((ulong)bytes.Length);
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
            Add(BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        ulong word = 0;
        foreach (byte b in bytes)
            word = (word << 8) | b;
        if (!bytes.IsEmpty)
            Add(word);
    }
}
