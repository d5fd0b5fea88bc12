namespace Coordinator.Tests;

/// <summary>
/// The failure of a test whose holder lost its lock because the machine stalled. <c>.ci/run</c> recognizes the name of
/// this type, and repeats the test.
/// </summary>
public sealed class MachineStallException(string message) : Exception(message);
