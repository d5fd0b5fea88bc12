using Coordinator.Installation;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// Ends the process in order, with a message and an exit code, when Orleans reports a fatal error, such as that the
/// other silos have declared this one dead. By default Orleans aborts the process.
/// </summary>
internal sealed class OrleansFatalErrorHandler(IServiceProvider services) : IFatalErrorHandler
{
    private readonly TaskCompletionSource _told = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Never completes, except with a <see cref="StartupException"/>.</summary>
    public Task Failed => _told.Task;

    public bool IsUnexpected(Exception exception) => true;

    public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
    {
        // Resolved only now: the status oracle itself depends on this handler.
        bool isDead = services.GetRequiredService<ISiloStatusOracle>().CurrentStatus == SiloStatus.Dead;
        _told.TrySetException(isDead
            ? new StartupException(
                ExitCode.DeclaredDead,
                "The cluster has declared this server dead: the server did not respond for several seconds, or a database restore removed its "
                + "membership (event 3128). Other servers take over its peers. Start the server again to rejoin the cluster.")
            : new StartupException(ExitCode.Failed, $"Orleans cannot go on: {context} {exception}", exception));
    }
}
