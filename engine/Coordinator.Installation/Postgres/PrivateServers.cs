
namespace Coordinator.Installation.Postgres;

/// <summary>
/// The private PostgreSQL servers that a silo uses: the silos' own, and one for each peer where it is asked for. All are
/// started together, and stopped together, each even if another one cannot be.
/// </summary>
internal sealed class PrivateServers(string folder, PostgresOptions options, ILogger logger, TimeProvider time) : IDisposable
{
    private readonly Dictionary<string, PrivatePostgres> _servers = [];

    /// <summary>As <see cref="PrivatePostgres.Elsewhere"/>, of the silos' own server.</summary>
    public string? OwnElsewhere => _servers.GetValueOrDefault("")?.Elsewhere;

    /// <summary>Starts or finds the silos' own server.</summary>
    /// <returns>Its connection string.</returns>
    /// <exception cref="StartupException">It cannot be done.</exception>
    public Task<string> StartOwnAsync(CancellationToken cancellationToken) => Add("", folder).StartAsync(cancellationToken);

    /// <summary>Starts or finds a server for each of so many peers.</summary>
    /// <returns>Their connection strings, by the names that the peers' places have.</returns>
    /// <exception cref="StartupException">One of them cannot be started.</exception>
    public async Task<IReadOnlyDictionary<string, string>> StartForPeersAsync(int peers, CancellationToken cancellationToken)
    {
        string[] names = [.. Enumerable.Range(1, peers).Select(peer => $"db{peer}")];
        Task<string>[] starts = [.. names.Select(name =>
        {
            string place = Path.Combine(folder, "databases", name);
            TraversableFolder.Create(place);
            return Add(name, place).StartAsync(cancellationToken);
        })];
        await Task.WhenAll(starts);
        return names.Zip(starts).ToDictionary(one => one.First, one => one.Second.Result, StringComparer.Ordinal);
    }

    public Task StopAsync() => Task.WhenAll(_servers.Values.Select(server => server.StopAsync()));

    /// <summary>The last resort, when there is no time for <see cref="StopAsync"/>.</summary>
    public Task KillAsync() => Task.WhenAll(_servers.Values.Select(server => server.KillAsync()));

    public void Dispose()
    {
        foreach (PrivatePostgres server in _servers.Values)
            server.Dispose();
    }

    private PrivatePostgres Add(string name, string place) => _servers[name] = new PrivatePostgres(place, options, logger, time);
}
