namespace Coordinator.Raft.Core;

/// <summary>
/// A small deterministic random number generator (Steele, Lea, Flood 2014) that produces the same sequence on every
/// platform and .NET version. It is suitable only for randomizing election timeouts.
/// </summary>
internal struct SplitMix64(ulong seed)
{
    private ulong _state = seed;

    /// <summary>Returns a number in [0, limit).</summary>
    public int Next(int limit) => (int)(Mix(_state += 0x9E3779B97F4A7C15) % (ulong)limit);

    /// <summary>Mixes the bits of a value, so that adjacent seeds produce unrelated sequences.</summary>
    public static ulong Mix(ulong value)
    {
        value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9;
        value = (value ^ (value >> 27)) * 0x94D049BB133111EB;
        return value ^ (value >> 31);
    }
}
