namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// An operation that the search can try next in the linear order. Operations with a known outcome are tried first, and
/// those with an unknown outcome only if that fails.
/// </summary>
/// <param name="Index">
/// The operation's position, in invocation order, in either the list of known-outcome operations or the list of
/// unknown-outcome operations.
/// </param>
internal readonly record struct CandidateOperation(bool OutcomeIsUnknown, int Index);
