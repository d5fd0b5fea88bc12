using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>Identifies the position in a group's replicated log that a response reflects.</summary>
/// <param name="Group">The group that produced the response.</param>
/// <param name="Term">The Raft term of the position.</param>
/// <param name="Index">The log index that the response reflects.</param>
/// <param name="Revision">The latest configuration revision of the group at that index.</param>
public readonly record struct LogPosition(int Group, long Term, long Index, long Revision)
{
    internal static LogPosition Of(Position? position) => position is null
        ? default
        : new LogPosition(position.Group, position.Term, position.Index, position.Revision);
}
