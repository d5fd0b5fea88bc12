using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>The part of a snapshot behind the jobs, from the level on that knows it: holdings that have ended, those that lasted longer first.</summary>
internal static class SnapshotEnded
{
    public static void Write(CoordinationState state, SnapshotWriter writer, Action<ILargeList> writeList)
    {
        if (state.FeatureLevel < FeatureLevels.TimesOfDay)
            return;
        EndedHoldings ended = state.Holdings.Ended;
        writer.Int64(ended.NextNumber);
        foreach (EndedList list in (EndedList[])[ended.Long, ended.Short])
        {
            writer.Int32(list.Count);
            writeList(list);
        }
    }

    public static void Read(CoordinationState state, SnapshotReader reader)
    {
        if (state.FeatureLevel < FeatureLevels.TimesOfDay)
            return;
        EndedHoldings ended = state.Holdings.Ended;
        ended.NextNumber = reader.Int64("the number of the next holding that ends", 1, long.MaxValue - 1);
        foreach (EndedList list in (EndedList[])[ended.Long, ended.Short])
        {
            int count = reader.Count("the number of ended holdings", EndedHoldings.LongKept + EndedList.BlockSize);
            long previous = 0;
            for (int i = 0; i < count; i++)
            {
                EndedHolding holding = ReadHolding(state, reader, previous, ended.NextNumber);
                previous = holding.Number;
                list.Add(holding);
            }
            reader.Require(list.Count == count, "there are more ended holdings than are kept.");
        }
    }

    public static void Write(in EndedHolding holding, SnapshotWriter writer)
    {
        writer.Int64(holding.Number);
        writer.Byte((byte)holding.Kind);
        writer.Byte((byte)holding.End);
        writer.Flag(holding.IsShared);
        writer.Int32(holding.Permits);
        writer.Text(holding.Name);
        writer.Int64(holding.SessionId);
        writer.Text(holding.SessionMetadata);
        writer.Text(holding.Label);
        writer.Int64(holding.Token);
        writer.Int64(holding.FromUnixMs);
        writer.Int64(holding.ToUnixMs);
        writer.Text(holding.EndedBy);
    }

    private static EndedHolding ReadHolding(CoordinationState state, SnapshotReader reader, long previous, long next)
    {
        long number = reader.Int64("an ended holding's number", previous + 1, next - 1);
        var kind = (HoldingKind)reader.Byte("an ended holding's kind");
        var end = (HoldingEnd)reader.Byte("how a holding has ended");
        if (!Enum.IsDefined(kind) || !Enum.IsDefined(end))
            reader.Fail($"ended holding {number} is of no kind, or has not ended.");
        return new EndedHolding
        {
            Number = number,
            Kind = kind,
            End = end,
            IsShared = reader.Flag("whether an ended holding was shared"),
            Permits = reader.Int32("an ended holding's permits"),
            Name = StateSnapshot.ReadName(reader, "an ended holding's name", previous: null),
            SessionId = reader.Int64("an ended holding's session", 0, long.MaxValue),
            SessionMetadata = StateSnapshot.ReadLabel(reader, "an ended holding's session"),
            Label = StateSnapshot.ReadLabel(reader, "an ended holding's label"),
            Token = reader.Int64("an ended holding's token", 0, long.MaxValue),
            FromUnixMs = StateSnapshot.ReadTimeOfDay(state, reader, "an ended holding's grant"),
            ToUnixMs = StateSnapshot.ReadTimeOfDay(state, reader, "an ended holding's end"),
            EndedBy = StateSnapshot.ReadLabel(reader, "who has ended a holding"),
        };
    }
}
