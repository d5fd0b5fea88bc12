using System.Collections;
using System.Runtime.CompilerServices;

namespace Coordinator.Raft;

/// <summary>
/// A read-only view of consecutive log entries in a shared array. Creating or passing a slice does not allocate. The
/// elements of a slice never change, even if the log changes later.
/// </summary>
[CollectionBuilder(typeof(EntrySliceBuilder), nameof(EntrySliceBuilder.Create))]
public readonly struct EntrySlice : IReadOnlyList<Entry>, IEquatable<EntrySlice>
{
    private readonly Entry[]? _array;
    private readonly int _offset;

    /// <summary>
    /// Creates a view of <paramref name="array"/>. The elements in the range must not be modified afterward.
    /// </summary>
    public EntrySlice(Entry[] array, int offset, int count)
    {
        ArgumentNullException.ThrowIfNull(array);
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(offset, array.Length - count);
        _array = array;
        _offset = offset;
        Count = count;
    }

    public static EntrySlice Empty => default;

    public int Count { get; }

    public bool IsEmpty => Count == 0;

    public ReadOnlySpan<Entry> Span => new(_array, _offset, Count);

    public ref readonly Entry this[int index] => ref Span[index];

    Entry IReadOnlyList<Entry>.this[int index] => Span[index];

    /// <summary>The last entry. The slice must not be empty.</summary>
    public ref readonly Entry Last => ref Span[Count - 1];

    public EntrySlice Slice(int start, int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)start, (uint)Count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan((uint)length, (uint)(Count - start));
        return length == 0 ? Empty : new EntrySlice(_array!, _offset + start, length);
    }

    public EntrySlice Slice(int start) => Slice(start, Count - start);

    public ReadOnlySpan<Entry>.Enumerator GetEnumerator() => Span.GetEnumerator();

    IEnumerator<Entry> IEnumerable<Entry>.GetEnumerator() =>
        new ArraySegment<Entry>(_array ?? [], _offset, Count).AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => ((IEnumerable<Entry>)this).GetEnumerator();

    /// <summary>
    /// Returns whether both slices are views of the same range of the same array, which implies equal entries.
    /// </summary>
    public bool Equals(EntrySlice other) =>
        Count == other.Count && (Count == 0 || (ReferenceEquals(_array, other._array) && _offset == other._offset));

    public override bool Equals(object? obj) => obj is EntrySlice other && Equals(other);

    public override int GetHashCode() => Count;

    public override string ToString() => IsEmpty ? "[]" : $"[{this[0].Index}..{Last.Index}]";

    public static bool operator ==(EntrySlice left, EntrySlice right) => left.Equals(right);
    public static bool operator !=(EntrySlice left, EntrySlice right) => !left.Equals(right);

    public static implicit operator ReadOnlySpan<Entry>(EntrySlice slice) => slice.Span;
}

/// <summary>Creates an <see cref="EntrySlice"/> from a collection expression.</summary>
public static class EntrySliceBuilder
{
    public static EntrySlice Create(ReadOnlySpan<Entry> entries) =>
        entries.IsEmpty ? EntrySlice.Empty : new EntrySlice(entries.ToArray(), 0, entries.Length);
}
