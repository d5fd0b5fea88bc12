namespace Coordinator.Client;

/// <summary>
/// Options of work that is done under a holding, such as a scheduled job. Packages with extensions for them, such as FenceWrites of
/// Coordinator.Fences.EntityFrameworkCore, call this.
/// </summary>
public interface IGuardedWorkOptions
{
    /// <summary>Calls <paramref name="begin"/> each time before the work begins, and disposes of what it returns when the work has ended.</summary>
    /// <param name="begin">Gets the services of the work's own scope, and what it holds.</param>
    /// <param name="check">
    /// Called once when the host starts, with a scope's services: throws <see cref="InvalidOperationException"/> if the application isn't set up
    /// for it.
    /// </param>
    void BeginEachWith(Func<IServiceProvider, HoldingHandle, IDisposable> begin, Action<IServiceProvider>? check = null);
}
