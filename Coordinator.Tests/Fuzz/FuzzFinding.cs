namespace Coordinator.Tests.Fuzz;

/// <summary>Thrown when the server shows behavior that is incorrect for any input.</summary>
internal sealed class FuzzFinding(string message) : Exception(message);
