namespace Coordinator.Client.Partitions;

/// <summary>The content of a member's session-bound key.</summary>
/// <param name="Id">The ID of this run of the member, which is also the label of its locks.</param>
/// <param name="Known">The partitions that the member can run.</param>
/// <param name="Failing">The IDs of the partitions that failed repeatedly on this member.</param>
internal sealed record MemberRecord(string Id, string Name, int MaxPartitions, PartitionSet Known, IReadOnlySet<ulong> Failing);
