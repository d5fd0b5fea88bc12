namespace Coordinator.Hosting;

/// <summary>Identifies the leader service, partition, job run or startup task that owns a service scope.</summary>
/// <remarks>
/// This scoped service is initialized before any other service of the scope is created. A service can therefore use it
/// to select a tenant's database. A scope that the running work creates, for example for each batch, gets the same
/// values. In other scopes, such as a web request, all properties are <see langword="null"/>. Tasks and timers that the
/// work starts inherit the values, so start one that several tenants share from a hosted service.
/// </remarks>
public sealed class WorkContext
{
    /// <summary>Initializes a new instance of the <see cref="WorkContext"/> class, for example for a test.</summary>
    /// <param name="name">The name under which the work is registered.</param>
    /// <param name="partition">The name of the partition, if the work has one.</param>
    /// <param name="fencingToken">The fencing token.</param>
    public WorkContext(string? name, string? partition, long? fencingToken) => Set(name, partition, fencingToken);

    /// <summary>Gets the name under which the work is registered, without the partition.</summary>
    public string? Name { get; private set; }

    /// <summary>Gets the name of the partition, or <see langword="null"/> if the work has no partitions.</summary>
    public string? Partition { get; private set; }

    /// <summary>Gets the fencing token of the work's lock or leadership.</summary>
    public long? FencingToken { get; private set; }

    internal void Set(string? name, string? partition, long? fencingToken) => (Name, Partition, FencingToken) = (name, partition, fencingToken);
}
