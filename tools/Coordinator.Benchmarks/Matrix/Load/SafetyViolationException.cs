namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// A client received a result that violates a guarantee. <c>.ci/run</c> recognizes the start of the message and never
/// accepts a retry of such a test.
/// </summary>
internal sealed class SafetyViolationException(string detail) : Exception($"Safety violation: {detail}");
