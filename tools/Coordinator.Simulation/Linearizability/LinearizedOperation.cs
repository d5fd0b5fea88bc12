namespace Coordinator.Simulation.Linearizability;

/// <summary>An operation in a result, with its ID in the history, its display text and the state after it.</summary>
internal readonly record struct LinearizedOperation(int Id, string Line, string StateAfter);
