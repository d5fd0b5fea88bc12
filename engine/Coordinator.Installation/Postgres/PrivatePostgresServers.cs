using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The private PostgreSQL servers of a silo: the main server and, optionally, one server per peer. The servers are
/// started and stopped together. If one server fails, the other servers still start or stop.
/// </summary>
internal sealed class PrivatePostgresServers(string folder, PostgresOptions options, ILogger logger, TimeProvider time) : IDisposable
{
    private readonly Dictionary<string, PrivatePostgres> _servers = [];

    /// <summary>
    /// The location of the main server's PostgreSQL cluster if it is outside the data folder, or <see langword="null"/>
    /// otherwise. See <see cref="PrivatePostgres.Elsewhere"/>.
    /// </summary>
    public string? OwnElsewhere => _servers.GetValueOrDefault("")?.Elsewhere;

    /// <summary>Starts the main PostgreSQL server, or uses the instance that is already running.</summary>
    /// <returns>The server's connection string.</returns>
    /// <exception cref="StartupException">The server cannot be started.</exception>
    public Task<string> StartOwnAsync(CancellationToken cancellationToken) => Add("", folder).StartAsync(cancellationToken);

    /// <summary>Starts one PostgreSQL server per peer, or uses the instances that are already running.</summary>
    /// <returns>The connection strings, by database name.</returns>
    /// <exception cref="StartupException">A server cannot be started.</exception>
    public async Task<IReadOnlyDictionary<string, string>> StartForPeersAsync(int peers, CancellationToken cancellationToken)
    {
        string[] names = [.. Enumerable.Range(1, peers).Select(peer => $"db{peer}")];
        Task<string>[] starts = [.. names.Select(name =>
        {
            string place = Path.Combine(folder, "databases", name);
            RestrictedFolderCreator.Create(place);
            return Add(name, place).StartAsync(cancellationToken);
        })];
        await Task.WhenAll(starts);
        return names.Zip(starts).ToDictionary(one => one.First, one => one.Second.Result, StringComparer.Ordinal);
    }

    public Task StopAsync() => Task.WhenAll(_servers.Values.Select(server => server.StopAsync()));

    /// <summary>Kills the servers as a last resort when there is no time for <see cref="StopAsync"/>.</summary>
    public Task KillAsync() => Task.WhenAll(_servers.Values.Select(server => server.KillAsync()));

    public void Dispose()
    {
        foreach (PrivatePostgres server in _servers.Values)
            server.Dispose();
    }

    private PrivatePostgres Add(string name, string place) => _servers[name] = new PrivatePostgres(place, options, logger, time);
}
