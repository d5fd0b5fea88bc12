namespace Coordinator.Client;

/// <summary>
/// What is held is lost, or somebody else has had it since: stop, and don't repeat it. Thrown by <see cref="HoldingHandle.RunAsync"/>, in
/// whatever form the work has heard of it, and by guards that refuse an old fencing token.
/// </summary>
public class LockLostException(string message, Exception? innerException = null) : Exception(message, innerException);
