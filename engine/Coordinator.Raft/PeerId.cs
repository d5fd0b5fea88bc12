namespace Coordinator.Raft;

/// <summary>
/// Identifies a member of a Raft group. An ID is never reused. <see cref="None"/> represents no peer.
/// </summary>
public readonly record struct PeerId(long Value) : IComparable<PeerId>
{
    public static readonly PeerId None;

    /// <summary>
    /// The recipient of <see cref="MessageType.StorageAppend"/>, which is the peer's local durable log. It is never a
    /// member.
    /// </summary>
    public static readonly PeerId LocalAppendThread = new(long.MaxValue);

    /// <summary>
    /// The recipient of <see cref="MessageType.StorageApply"/>, which is the peer's local state machine. It is never a
    /// member.
    /// </summary>
    public static readonly PeerId LocalApplyThread = new(long.MaxValue - 1);

    public bool IsNone => Value == 0;

    /// <summary>
    /// Whether this ID is <see cref="LocalAppendThread"/> or <see cref="LocalApplyThread"/>. A message with such an ID
    /// must never be accepted from the network.
    /// </summary>
    public bool IsLocalThread => Value >= long.MaxValue - 1;

    public int CompareTo(PeerId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);

    public static bool operator <(PeerId left, PeerId right) => left.Value < right.Value;
    public static bool operator >(PeerId left, PeerId right) => left.Value > right.Value;
    public static bool operator <=(PeerId left, PeerId right) => left.Value <= right.Value;
    public static bool operator >=(PeerId left, PeerId right) => left.Value >= right.Value;
}
