using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The last holdings that have ended, for people who ask who had a lock. Those that lasted for a second are kept apart: thousands of short
/// ones take their place from nobody but each other. Invariant: numbers rise, in each list and over both.
/// </summary>
internal sealed class EndedHoldings
{
    /// <summary>So many that lasted for a second at least, or a few more.</summary>
    public const int LongKept = 20_000;

    /// <summary>So many shorter ones, or a few more.</summary>
    public const int ShortKept = 5_000;

    private const long LongUs = 1_000_000;

    public EndedList Long { get; } = new(LongKept);

    public EndedList Short { get; } = new(ShortKept);

    /// <summary>Of the next one that ends.</summary>
    public long NextNumber { get; set; } = 1;

    public void Add(ClaimPart part, HoldingEnd end, string endedBy, in ApplyContext context) =>
        Add(part, end, endedBy, context.UnixMs, context.LogTimeUs);

    public void Add(ClaimPart part, HoldingEnd end, string endedBy, long unixMs, long logTimeUs)
    {
        Claim claim = part.Claim;
        EndedList list = logTimeUs - claim.SinceUs >= LongUs ? Long : Short;
        list.Add(new EndedHolding
        {
            Number = NextNumber++,
            Kind = part.Resource.Kind,
            End = end,
            IsShared = part.Mode is HoldingMode.Shared or HoldingMode.Upgradeable,
            Permits = part.Permits,
            Name = part.Resource.Name,
            SessionId = claim.Session?.Id ?? 0,
            SessionMetadata = claim.Session?.Metadata ?? "",
            Label = claim.Label,
            Token = claim.Token,
            FromUnixMs = claim.GrantedUnixMs,
            ToUnixMs = unixMs,
            EndedBy = endedBy,
        });
    }

    /// <summary>What another group had, before anything else.</summary>
    public void Take(EndedHoldings other)
    {
        NextNumber = other.NextNumber;
        foreach (EndedHolding ended in other.Long.NewestFirst().Reverse())
            Long.Add(ended);
        foreach (EndedHolding ended in other.Short.NewestFirst().Reverse())
            Short.Add(ended);
    }

    /// <summary>The last that ended first, before the number; 0: all.</summary>
    public IEnumerable<EndedHolding> Before(long number)
    {
        using IEnumerator<EndedHolding> longs = Long.NewestFirst().GetEnumerator();
        using IEnumerator<EndedHolding> shorts = Short.NewestFirst().GetEnumerator();
        bool hasLong = longs.MoveNext(), hasShort = shorts.MoveNext();
        while (hasLong || hasShort)
        {
            bool isLong = !hasShort || (hasLong && longs.Current.Number > shorts.Current.Number);
            EndedHolding next = isLong ? longs.Current : shorts.Current;
            if (isLong)
                hasLong = longs.MoveNext();
            else
                hasShort = shorts.MoveNext();
            if (number == 0 || next.Number < number)
                yield return next;
        }
    }
}
