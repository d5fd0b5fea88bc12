using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// A state as bytes: a format of its own, with everything in the order of ids, names or queues, so that replicas with
/// the same state write the same bytes. Reading verifies whatever the state takes for granted, limits and order
/// included: a snapshot that breaks an invariant is refused, not loaded.
/// </summary>
/// <remarks>No protobuf: its maps have no order, and its writers may differ in how they write the same message.</remarks>
internal static class StateSnapshot
{
    /// <summary>The end of the year 9999: what comes after it can't be shown.</summary>
    public const long UnixMsMax = 253_402_300_799_999;

    /// <summary>All parts but the keys themselves; their number is the last of it.</summary>
    /// <param name="writeResults">Writes what a session has stored of its requests, or notes it: there can be very many.</param>
    /// <param name="writeList">The same of other lists; all of them come later.</param>
    public static void WriteUpToConfig(
        CoordinationState state, SnapshotWriter writer, Action<RequestTable> writeResults, Action<ILargeList> writeList)
    {
        SnapshotHeader.Write(state, writer);
        writer.Int32(state.Sessions.Count);
        foreach (Session session in state.Sessions.ById.All())
        {
            SnapshotSessions.Write(session, state.FeatureLevel, writer);
            writeResults(session.Requests);
        }
        SnapshotHoldings.Write(state, writer);
        SnapshotAudit.Write(state.ForcedReleases, state.FeatureLevel, writer);
        SnapshotAccess.Write(state, writer, writeList);
        SnapshotJobs.Write(state, writer);
        SnapshotEnded.Write(state, writer, writeList);
        writer.Int32(state.Config.Records.Count);
    }

    /// <exception cref="InvalidDataException">The bytes are no snapshot; the message names what is wrong.</exception>
    public static CoordinationState Read(SnapshotReader reader)
    {
        CoordinationState state = SnapshotHeader.Read(reader);
        SnapshotSessions.Read(state, reader);
        SnapshotHoldings.Read(state, reader);
        SnapshotAudit.Read(state, reader);
        SnapshotAccess.Read(state, reader);
        SnapshotJobs.Read(state, reader);
        SnapshotEnded.Read(state, reader);
        SnapshotConfig.Read(state, reader);
        SnapshotHistory.Read(state, reader);
        reader.End();
        state.Quotas.Restart(state);
        return state;
    }

    /// <summary>A valid name behind the one before.</summary>
    public static string ReadName(SnapshotReader reader, string field, string? previous)
    {
        string name = reader.Text(field);
        if (ResourceName.Problem(name) is { } problem)
            reader.Fail($"{field}: {problem}");
        if (previous is not null && string.CompareOrdinal(previous, name) >= 0)
            reader.Fail($"{field} '{name}' is out of order.");
        return name;
    }

    /// <summary>0: nobody has noted it.</summary>
    public static long ReadTimeOfDay(CoordinationState state, SnapshotReader reader, string field) =>
        state.FeatureLevel >= FeatureLevels.TimesOfDay ? reader.Int64(field, 0, UnixMsMax) : 0;

    public static string ReadLabel(SnapshotReader reader, string field)
    {
        string label = reader.Text(field);
        if (ResourceName.LabelProblem(label) is { } problem)
            reader.Fail($"{field}: {problem}");
        return label;
    }
}
