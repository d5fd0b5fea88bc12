namespace Coordinator.Fences.Npgsql;

/// <summary>
/// The exception that is thrown when a fencing check rejects a write, because the lock is lost or the database has
/// already seen a later holder's fencing token. Retrying with the same handle also fails.
/// </summary>
/// <param name="message">The message that describes the error.</param>
/// <param name="innerException">The exception that caused this exception, or <see langword="null"/>.</param>
public sealed class FenceRefusedException(string message, Exception? innerException = null) : Client.LockLostException(message, innerException);
