namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// An operation that can be linearized next, identified by its index in invocation order among the operations of its
/// kind. Operations with a known outcome are tried first, and those with an unknown outcome only if that fails.
/// </summary>
internal readonly record struct Candidate(bool OutcomeIsUnknown, int Index);
