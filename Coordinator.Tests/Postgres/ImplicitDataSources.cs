using System.Collections.Concurrent;
using System.Reflection;
using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// The data sources that Npgsql creates for plain connection strings. Npgsql keeps them until the process exits, and
/// hundreds of them slow down the full garbage collections that every starting silo forces.
/// </summary>
internal static class ImplicitDataSources
{
    private static readonly ConcurrentDictionary<string, NpgsqlDataSource> ByConnectionString =
        (ConcurrentDictionary<string, NpgsqlDataSource>)typeof(NpgsqlDataSource).Assembly.GetType("Npgsql.PoolManager", throwOnError: true)!
            .GetProperty("Pools", BindingFlags.Static | BindingFlags.NonPublic)!.GetValue(null)!;

    public static void DisposeAllOf(string host)
    {
        foreach (string connectionString in ByConnectionString.Keys.Where(key => key.Contains(host, StringComparison.Ordinal)))
        {
            if (ByConnectionString.TryRemove(connectionString, out NpgsqlDataSource? source))
                source.Dispose();
        }
    }
}
