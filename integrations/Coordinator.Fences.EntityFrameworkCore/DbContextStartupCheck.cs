using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>Reports at startup that the registered context of fenced background work has no fences.</summary>
internal static class DbContextStartupCheck
{
    /// <summary>Checks the context that the application creates without a tenant, if there is one.</summary>
    public static void Run<TContext>(IServiceProvider services)
        where TContext : DbContext
    {
        string? problem;
        try
        {
            using IServiceScope scope = services.CreateScope();
            problem = FindProblem<TContext>(scope.ServiceProvider);
        }
        // The code that selects a tenant's database can throw any exception without a tenant. An exception that has
        // another cause recurs when the work creates its context, and each write is checked as well.
        catch (Exception)
        {
            return;
        }
        if (problem is not null)
            throw new InvalidOperationException(problem);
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
}
