using Coordinator.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Hosting;

/// <summary>
/// The callbacks that run before each execution of background work, as registered through
/// <see cref="IGuardedWorkOptions"/>. Each callback returns a scope that is disposed when the execution ends.
/// </summary>
internal sealed class BackgroundWorkScopeCallbacks
{
    private readonly List<(Func<IServiceProvider, HoldingHandle, IDisposable> Begin, Action<IServiceProvider>? Check, bool IsFence)> _scopes = [];

    public void Add(Func<IServiceProvider, HoldingHandle, IDisposable> begin, Action<IServiceProvider>? check, bool isFence = false)
    {
        ArgumentNullException.ThrowIfNull(begin);
        _scopes.Add((begin, check, isFence));
    }

    /// <summary>Runs the registered startup checks.</summary>
    /// <exception cref="InvalidOperationException">The application is not configured for one of the scopes.</exception>
    public void Check(IServiceScopeFactory scopes)
    {
        if (!_scopes.Exists(scope => scope.Check is not null))
            return;
        using IServiceScope services = scopes.CreateScope();
        foreach ((_, Action<IServiceProvider>? check, _) in _scopes)
            check?.Invoke(services.ServiceProvider);
    }

    /// <summary>
    /// Runs either the fences or the other callbacks, and returns an object that disposes their scopes. The method is
    /// synchronous so that <c>AsyncLocal</c> state that a callback sets flows to the caller.
    /// </summary>
    public IDisposable Begin(IServiceProvider services, HoldingHandle held, bool fences)
    {
        OpenScopes begun = new();
        try
        {
            foreach ((Func<IServiceProvider, HoldingHandle, IDisposable> begin, _, _) in _scopes.Where(scope => scope.IsFence == fences))
                begun.Scopes.Push(begin(services, held));
            return begun;
        }
        catch
        {
            begun.Dispose();
            throw;
        }
    }

    private sealed class OpenScopes : IDisposable
    {
        public Stack<IDisposable> Scopes { get; } = new();

        public void Dispose()
        {
            while (Scopes.TryPop(out IDisposable? scope))
                scope.Dispose();
        }
    }
}
