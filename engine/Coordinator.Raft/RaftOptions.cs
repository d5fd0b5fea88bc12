namespace Coordinator.Raft;

/// <summary>
/// Options for one Raft peer. Times are in ticks, whose duration the caller defines, and sizes are in bytes.
/// </summary>
public sealed record RaftOptions
{
    /// <summary>
    /// The ID of this peer. It must not be <see cref="PeerId.None"/>, <see cref="PeerId.LocalAppendThread"/> or
    /// <see cref="PeerId.LocalApplyThread"/>.
    /// </summary>
    public required PeerId Id { get; init; }

    /// <summary>The storage that contains the existing log and receives all later writes.</summary>
    public required IRaftStorage Storage { get; init; }

    /// <summary>
    /// The minimum number of ticks without a leader before a follower campaigns. Each timeout is chosen randomly from
    /// [ElectionTicks, 2 * ElectionTicks) (Raft §5.2).
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>The number of ticks between a leader's heartbeats.</summary>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>
    /// The last index that the application has already applied, or 0 to start from the first index in storage.
    /// </summary>
    public long Applied { get; init; }

    /// <summary>
    /// Whether storage writes are asynchronous. If enabled, Raft requests each write with a message and learns of its
    /// completion from a response, so a leader can replicate entries while it writes them.
    /// </summary>
    public bool AsyncStorageWrites { get; init; }

    /// <summary>
    /// Whether a committed entry can be applied before this peer's own write of that entry completes. Membership
    /// changes still wait for the write. This option requires <see cref="AsyncStorageWrites"/>. etcd has no such option
    /// and always waits for the write.
    /// </summary>
    public bool ApplyBeforeOwnWrite { get; init; }

    /// <summary>
    /// The maximum encoded size of the entries in one append message. A value of 0 sends one entry per message.
    /// </summary>
    public long MaxMessageBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// The maximum encoded size of committed entries that are handed out but not yet applied. A value of 0 uses
    /// <see cref="MaxMessageBytes"/>.
    /// </summary>
    public long MaxCommittedBytesPerReady { get; init; }

    /// <summary>
    /// The maximum payload size of a leader's uncommitted entries, above which proposals are dropped. A value of 0
    /// means no limit.
    /// </summary>
    public long MaxUncommittedBytes { get; init; }

    /// <summary>The maximum number of in-flight append messages per follower.</summary>
    public int MaxInflightMessages { get; init; } = 256;

    /// <summary>
    /// The maximum number of in-flight payload bytes per follower. The value must be 0 (no limit) or at least
    /// <see cref="MaxMessageBytes"/>.
    /// </summary>
    public long MaxInflightBytes { get; init; }

    /// <summary>
    /// Whether a leader steps down if no quorum responds for an election timeout. If enabled, a follower that recently
    /// heard from a leader also ignores vote requests (leader stickiness, Raft §6).
    /// </summary>
    public bool CheckQuorum { get; init; }

    /// <summary>
    /// Whether a candidate runs a pre-vote before it raises its term, so that a partitioned peer does not disrupt the
    /// group when it rejoins (thesis §9.6).
    /// </summary>
    public bool PreVote { get; init; }

    public ReadOnlyOption ReadOnlyOption { get; init; }

    /// <summary>Whether followers drop proposals instead of forwarding them to the leader.</summary>
    public bool DisableProposalForwarding { get; init; }

    /// <summary>
    /// Whether membership changes are appended without validation. Enable this only if the caller validates and
    /// serializes the changes, because applying an invalid change is fatal.
    /// </summary>
    public bool DisableConfChangeValidation { get; init; }

    /// <summary>Whether a leader steps down when it applies its own removal or demotion to a learner.</summary>
    public bool StepDownOnRemoval { get; init; }

    /// <summary>
    /// The seed for all of this peer's randomness. Peers with the same seed and different IDs get different timeouts.
    /// </summary>
    public ulong Seed { get; init; }

    /// <summary>
    /// A callback that receives one line of diagnostic text per event. The text format is not a contract.
    /// </summary>
    public Action<string>? Trace { get; init; }

    /// <summary>
    /// Validates the options. Throws for invalid values, with the option and value in the message, and returns warnings
    /// for risky values.
    /// </summary>
    /// <exception cref="ArgumentException">An option is out of range.</exception>
    public IReadOnlyList<string> Validate()
    {
        Reject(Id.IsNone || Id.IsLocalThread, nameof(Id), Id, "must identify a peer");
        Reject(Storage is null, nameof(Storage), "null", "must be set");
        Reject(HeartbeatTicks <= 0, nameof(HeartbeatTicks), HeartbeatTicks, "must be at least 1");
        Reject(ElectionTicks <= HeartbeatTicks, nameof(ElectionTicks), ElectionTicks, "must be greater than HeartbeatTicks");
        Reject(ElectionTicks > 1_000_000, nameof(ElectionTicks), ElectionTicks, "must be at most 1000000");
        Reject(Applied < 0, nameof(Applied), Applied, "must not be negative");
        Reject(MaxMessageBytes < 0, nameof(MaxMessageBytes), MaxMessageBytes, "must not be negative");
        Reject(
            MaxCommittedBytesPerReady < 0,
            nameof(MaxCommittedBytesPerReady),
            MaxCommittedBytesPerReady,
            "must not be negative");
        Reject(MaxUncommittedBytes < 0, nameof(MaxUncommittedBytes), MaxUncommittedBytes, "must not be negative");
        Reject(MaxInflightMessages <= 0, nameof(MaxInflightMessages), MaxInflightMessages, "must be at least 1");
        Reject(
            MaxInflightBytes != 0 && MaxInflightBytes < MaxMessageBytes,
            nameof(MaxInflightBytes),
            MaxInflightBytes,
            "must be 0 (no limit) or at least MaxMessageBytes");
        Reject(
            ReadOnlyOption == ReadOnlyOption.LeaseBased && !CheckQuorum,
            nameof(ReadOnlyOption),
            ReadOnlyOption,
            "requires CheckQuorum, because a partitioned leader would otherwise keep its lease");
        Reject(
            ApplyBeforeOwnWrite && !AsyncStorageWrites,
            nameof(ApplyBeforeOwnWrite),
            ApplyBeforeOwnWrite,
            "requires AsyncStorageWrites");
        return HeartbeatTicks > 0.8 * ElectionTicks
            ? [$"HeartbeatTicks ({HeartbeatTicks}) is more than 80% of ElectionTicks ({ElectionTicks}), so one late heartbeat starts an election. "
                + $"Lower HeartbeatTicks or raise ElectionTicks."]
            : [];
    }

    private static void Reject(bool wrong, string option, object value, string rule)
    {
        if (wrong)
        {
            throw new ArgumentException($"{option} = {value}: {rule}.", option);
        }
    }
}
