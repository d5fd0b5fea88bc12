namespace Coordinator.Replica.Registers;

/// <summary>Orders the attempts to change a register. Each attempt has its own ballot.</summary>
internal readonly record struct PaxosBallot(long Round, Guid Attempt)
{
    public bool IsAfter(PaxosBallot other) => (Round, Attempt).CompareTo((other.Round, other.Attempt)) > 0;
}

/// <summary>A register's content, and the copies that decide on the next value.</summary>
internal sealed record PaxosRegisterValue<T>(T Content, PaxosRegisterVoters Voters);

/// <summary>One database's copy of a quorum register, which is an acceptor in CASPaxos.</summary>
/// <remarks>Invariant: a copy never accepts a value with a lower ballot than it has promised.</remarks>
/// <param name="Id">A random ID. An emptied database gets a new ID, because it has forgotten its promises.</param>
internal sealed record PaxosRegisterAcceptor<T>(Guid Id, PaxosBallot Promised = default, PaxosBallot Accepted = default, PaxosRegisterValue<T>? Value = null)
{
    public PaxosRegisterAcceptor<T> Promise(PaxosBallot ballot) => ballot.IsAfter(Promised) ? this with { Promised = ballot } : this;

    // A copy that is not a voter may belong to another cluster, so it keeps its value.
    public PaxosRegisterAcceptor<T> Accept(PaxosBallot ballot, PaxosRegisterValue<T> value) =>
        Promised.IsAfter(ballot) || !value.Voters.Contains(Id) ? this : new(Id, ballot, ballot, value);
}
