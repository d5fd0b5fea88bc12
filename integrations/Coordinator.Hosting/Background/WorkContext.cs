using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Hosting;

/// <summary>Identifies the leader service, partition, job run or startup task that owns a service scope.</summary>
/// <remarks>
/// This scoped service is initialized before any other service of the scope is created. A service can therefore use it
/// to select a tenant's database. To pass the values to another scope, call <see cref="CreateAsyncScope"/>. In all
/// other scopes, such as that of a web request or of a task that tenants share, all properties are
/// <see langword="null"/>.
/// </remarks>
public sealed class WorkContext
{
    /// <summary>Initializes a new instance of the <see cref="WorkContext"/> class, for example for a test.</summary>
    /// <param name="name">The name under which the work is registered.</param>
    /// <param name="partition">The name of the partition, if the work has one.</param>
    /// <param name="fencingToken">The fencing token.</param>
    public WorkContext(string? name, string? partition, long? fencingToken) => (Name, Partition, FencingToken) = (name, partition, fencingToken);

    /// <summary>Gets the name under which the work is registered, without the partition.</summary>
    public string? Name { get; private set; }

    /// <summary>Gets the name of the partition, or <see langword="null"/> if the work has no partitions.</summary>
    public string? Partition { get; private set; }

    /// <summary>Gets the fencing token of the work's lock or leadership.</summary>
    public long? FencingToken { get; private set; }

    /// <summary>Creates a service scope that has the values of this context, for example for a batch of work.</summary>
    /// <param name="scopes">The application's scope factory.</param>
    /// <returns>The scope, which the caller must dispose.</returns>
    /// <exception cref="InvalidOperationException">The application has registered no background work.</exception>
    public AsyncServiceScope CreateAsyncScope(IServiceScopeFactory scopes)
    {
        ArgumentNullException.ThrowIfNull(scopes);
        AsyncServiceScope scope = scopes.CreateAsyncScope();
        WorkContext copy = scope.ServiceProvider.GetRequiredService<WorkContext>();
        (copy.Name, copy.Partition, copy.FencingToken) = (Name, Partition, FencingToken);
        return scope;
    }
}
