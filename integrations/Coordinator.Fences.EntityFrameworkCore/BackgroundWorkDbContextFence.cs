using Coordinator.Client;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Fences the contexts of one type for one registration of background work. Invariant: an execution creates no context
/// for a check, because that would select a database before the work has selected its tenant.
/// </summary>
internal sealed partial class BackgroundWorkDbContextFence
{
    private readonly Type _contextType;
    private bool _hasWarned;

    public BackgroundWorkDbContextFence(Type contextType)
    {
        _contextType = contextType;
        UnfencedWriteObserver.Start();
    }

    /// <summary>Checks at startup the context that the application creates without a tenant, if there is one.</summary>
    public static void Check<TContext>(IServiceProvider services)
        where TContext : DbContext
    {
        TenantDbContextRegistry? tenantContexts = services.GetService<TenantDbContextRegistry>();
        string? problem;
        try
        {
            using IServiceScope scope = services.CreateScope();
            problem = FindProblem<TContext>(scope.ServiceProvider);
            if (scope.ServiceProvider.GetService<WorkContextResolutionTracker>() is { IsResolved: true })
                tenantContexts?.Add(typeof(TContext));
        }
        // The code that selects a tenant's database can throw any exception without a tenant. An exception that has
        // another cause recurs when the work creates its context.
        catch (Exception)
        {
            tenantContexts?.Add(typeof(TContext));
            return;
        }
        if (problem is not null)
            throw new InvalidOperationException(problem);
    }

    public FenceScope Begin(IServiceProvider services, HoldingHandle held)
    {
        // The scope can outlive the services.
        ILoggerFactory loggers = services.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance;
        bool dependsOnTenant = services.GetService<TenantDbContextRegistry>()?.Contains(_contextType) == true;
        return new FenceScope(held, _contextType, context => OnUnfencedWrite(context, dependsOnTenant, held, loggers));
    }

    private static string? FindProblem<TContext>(IServiceProvider services)
        where TContext : DbContext
    {
        if (services.GetService(typeof(TContext)) is TContext scoped)
            return FenceExtensions.FindProblem(scoped);
        if (services.GetService(typeof(IDbContextFactory<TContext>)) is not IDbContextFactory<TContext> factory)
            return $"The writes of {typeof(TContext)} cannot be fenced because neither the context nor its factory is registered as a service.";
        using TContext made = factory.CreateDbContext();
        return FenceExtensions.FindProblem(made);
    }

    [LoggerMessage(4244, LogLevel.Warning,
        "The writes of a {Context} in \"{Name}\" are not fenced, so they succeed even after the lock is lost. Call UseFences on its options")]
    private static partial void LogUnfencedWrite(ILogger log, Type context, string name);

    private void OnUnfencedWrite(DbContext context, bool dependsOnTenant, HoldingHandle held, ILoggerFactory loggers)
    {
        // Applications can omit fences on purpose from options that they build. Version 0.1.0 also let a tenant omit
        // them if the context that was created without a tenant had them, and those applications must keep working.
        CoreOptionsExtension? options = context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>();
        if (dependsOnTenant && options?.ApplicationServiceProvider is not null)
            throw new InvalidOperationException(FenceExtensions.FindProblem(context));
        if (!Interlocked.Exchange(ref _hasWarned, true))
            LogUnfencedWrite(loggers.CreateLogger("Coordinator.Fences"), context.GetType(), held.Name);
    }
}
