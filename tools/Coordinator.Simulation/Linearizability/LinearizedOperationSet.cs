using System.Numerics;

namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// A bit set that records which operations on one key the search has already placed in the linear order.
/// </summary>
/// <remarks>
/// For operations with known outcomes, all bits are set in the words below <c>firstOpen</c>, and no bits are set in the
/// words from <c>end</c> on. A <see cref="Fingerprint"/> stores only the words in between. Its size therefore depends
/// on the number of clients and not on the history's length.
/// </remarks>
internal sealed class LinearizedOperationSet
{
    private readonly ulong[] known;
    private readonly ulong[] unknown;
    private int firstOpen;
    private int end;

    public LinearizedOperationSet(int knownCount, int unknownCount)
    {
        known = new ulong[(knownCount + 63) / 64];
        unknown = new ulong[(unknownCount + 63) / 64];
    }

    public bool ContainsUnknown(int index) => (unknown[index / 64] & Bit(index)) != 0;

    public void Add(CandidateOperation candidate)
    {
        int word = candidate.Index / 64;
        if (candidate.OutcomeIsUnknown)
        {
            unknown[word] |= Bit(candidate.Index);
            return;
        }
        known[word] |= Bit(candidate.Index);
        end = Math.Max(end, word + 1);
        while (firstOpen < end && known[firstOpen] == ulong.MaxValue)
            firstOpen++;
    }

    public void Remove(CandidateOperation candidate)
    {
        int word = candidate.Index / 64;
        if (candidate.OutcomeIsUnknown)
        {
            unknown[word] &= ~Bit(candidate.Index);
            return;
        }
        known[word] &= ~Bit(candidate.Index);
        firstOpen = Math.Min(firstOpen, word);
        while (end > 0 && known[end - 1] == 0)
            end--;
    }

    public Fingerprint ToFingerprint()
    {
        int window = Math.Max(end - firstOpen, 0);
        ulong[] words = new ulong[1 + window + unknown.Length];
        // Store the position of the first copied word, so that the same bits at different positions give different
        // fingerprints. The array's length implies how many words were copied.
        words[0] = (ulong)firstOpen;
        known.AsSpan(firstOpen, window).CopyTo(words.AsSpan(1));
        unknown.CopyTo(words.AsSpan(1 + window));
        return new Fingerprint(words);
    }

    private static ulong Bit(int index) => 1UL << (index % 64);

    /// <summary>
    /// An immutable copy of a <see cref="LinearizedOperationSet"/> for use as a hash key. Two fingerprints from the
    /// same search are equal if and only if their sets are equal.
    /// </summary>
    internal readonly struct Fingerprint(ulong[] words) : IEquatable<Fingerprint>
    {
        private readonly ulong[] words = words;

        public bool Equals(Fingerprint other) => words.AsSpan().SequenceEqual(other.words);

        public override bool Equals(object? obj) => obj is Fingerprint other && Equals(other);

        public override int GetHashCode()
        {
            ulong hash = (ulong)words.Length;
            foreach (ulong word in words)
                hash = BitOperations.RotateLeft((hash ^ word) * 0x9E3779B97F4A7C15, 29);
            return (int)(hash ^ (hash >> 32));
        }
    }
}
