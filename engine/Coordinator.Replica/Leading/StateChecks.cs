using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Raft.Quorum;

namespace Coordinator.Replica;

/// <summary>The hash of a replica's state at a CheckState entry. An index of 0 means that there is none.</summary>
internal readonly record struct CheckMarker(long Index, ulong Hash);

/// <summary>Schedules the state comparisons between replicas and evaluates their results (rule 9).</summary>
/// <remarks>
/// The marker describes this replica's own state when it applied the check entry. The marker is not replicated, and is
/// discarded when the state is replaced.
/// </remarks>
internal sealed class StateChecks(ReplicaOptions options)
{
    /// <summary>
    /// The byte budget per microsecond of interval. A comparison hashes more than a hundred times as many bytes per
    /// microsecond.
    /// </summary>
    private const long BytesPerUs = 10;

    private long _lastIndex;
    private long _lastUs;

    /// <summary>This replica's report for the group's leader.</summary>
    public PeerReport Report { get; private set; } = new(options.SupportedLevel, 0, 0);

    public CheckMarker Marker => new(Report.CheckIndex, Report.CheckHash);

    /// <summary>Whether no hash had a majority in the last comparison.</summary>
    public bool IsDisputed { get; private set; }

    /// <summary>Discards the marker after the state was replaced, because it describes the old state.</summary>
    public void Reset(long appliedIndex, long nowUs)
    {
        Report = Report with { CheckIndex = 0, CheckHash = 0 };
        _lastIndex = appliedIndex;
        _lastUs = nowUs;
    }

    /// <summary>
    /// Returns whether a comparison is due. Time alone never makes one due, so an idle group proposes nothing (rule
    /// 12).
    /// </summary>
    /// <param name="bytes">
    /// The number of bytes that a comparison hashes. The interval grows with it, so comparisons take at most 1% of the
    /// time.
    /// </param>
    public bool IsDue(long appliedIndex, long nowUs, long bytes) =>
        appliedIndex - _lastIndex >= options.CheckEntries && nowUs - _lastUs >= Math.Max(options.CheckIntervalUs, bytes / BytesPerUs);

    /// <summary>Returns whether <see cref="IsDue"/> is true now or will become true without further entries.</summary>
    public bool WillBeDue(long appliedIndex) => appliedIndex - _lastIndex >= options.CheckEntries;

    /// <summary>
    /// Determines the verified hash of the last check, which is the hash that a majority of voters reported (of both
    /// halves in a joint configuration).
    /// </summary>
    /// <remarks>
    /// The leader's own hash counts as one vote, so a leader with a corrupt state finds itself in the minority. Without
    /// a majority, no hash is verified and no replica is quarantined.
    /// </remarks>
    /// <param name="markerOf">Returns the marker that a voter reported, including this replica.</param>
    public CheckState Judge(JointConfig voters, Func<PeerId, CheckMarker> markerOf)
    {
        CheckMarker[] markers = [.. voters.Ids().Select(markerOf)];
        long last = markers.Max(marker => marker.Index);
        foreach (ulong hash in markers.Where(marker => marker.Index == last).Select(marker => marker.Hash).Distinct())
        {
            if (last != 0 && HasMajority(voters, peer => markerOf(peer) == new CheckMarker(last, hash)))
            {
                IsDisputed = false;
                return new CheckState { VerifiedIndex = last, VerifiedHash = hash };
            }
        }
        // Reports from less than a majority are inconclusive, because the other voters are late or down.
        IsDisputed |= last != 0 && HasMajority(voters, peer => markerOf(peer).Index == last);
        return new CheckState();
    }

    /// <summary>Processes a CheckState entry that was just applied.</summary>
    /// <returns><see langword="false"/> if this replica's hash differed from the majority's.</returns>
    public bool Applied(CheckState check, long index, ulong hash, long nowUs)
    {
        bool differs = check.VerifiedIndex != 0 && check.VerifiedIndex == Marker.Index && check.VerifiedHash != Marker.Hash;
        Report = Report with { CheckIndex = index, CheckHash = hash };
        _lastIndex = index;
        _lastUs = nowUs;
        return !differs;
    }

    private static bool HasMajority(JointConfig voters, Func<PeerId, bool> agrees) =>
        voters.VoteResult(peer => agrees(peer)) == VoteResult.Won;
}
