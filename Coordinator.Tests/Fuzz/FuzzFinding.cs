namespace Coordinator.Tests.Fuzz;

/// <summary>Thrown when the server behaves in a way that no input may cause.</summary>
internal sealed class FuzzFinding(string message) : Exception(message);
