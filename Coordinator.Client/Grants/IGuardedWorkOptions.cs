namespace Coordinator.Client;

/// <summary>Defines options for work that runs under a lock or leadership, such as a scheduled job.</summary>
/// <remarks>
/// Extension methods in other packages, such as <c>FenceWrites</c> in Coordinator.Fences.EntityFrameworkCore, use this
/// interface.
/// </remarks>
public interface IGuardedWorkOptions
{
    /// <summary>
    /// Registers a callback that runs before each execution, and before the work object is constructed. The object
    /// that the callback returns is disposed when the work ends.
    /// </summary>
    /// <param name="begin">
    /// The callback, which receives the work's scoped services and the handle of the lock or leadership.
    /// </param>
    /// <param name="check">
    /// An optional callback that receives scoped services and runs once at host startup. This callback throws
    /// <see cref="InvalidOperationException"/> if the application is not configured correctly.
    /// </param>
    void BeginEachWith(Func<IServiceProvider, HoldingHandle, IDisposable> begin, Action<IServiceProvider>? check = null);
}
