using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Coordinator.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// A base class for tests that run application instances in this process against a dedicated database. It stops the
/// instances after each test.
/// </summary>
public abstract class InApplicationTest(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    protected static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("instances-");
    private readonly List<IHost> _instances = [];

    protected PostgresServer Server => server;

    protected string Database { get; private set; } = "";

    protected string ConnectionString => server.ConnectionString(Database);

    protected string Folder => _folder.FullName;

    public async Task InitializeAsync() => Database = await server.CreateDatabaseAsync();

    public async Task DisposeAsync()
    {
        foreach (IHost instance in _instances.ToArray())
            await StopAsync(instance);
        await server.DropDatabaseAsync(Database);
        // Retry the deletion. An instance may have stopped without waiting for its silo, and that silo may still write
        // files to the folder.
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (true)
        {
            try
            {
                _folder.Delete(recursive: true);
                return;
            }
            catch (IOException) when (!timeout.IsCancellationRequested)
            {
                await Task.Delay(20);
            }
        }
    }

    protected static CoordinatorClient Of(IHost instance) => instance.Services.GetRequiredService<CoordinatorClient>();

    /// <summary>
    /// Writes a value. Like an application, the method repeats this idempotent write if its outcome is unknown, as
    /// after an outage that outlasts the session. A rejection fails the test.
    /// </summary>
    protected static async Task PutAsync(IHost instance, string value)
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (true)
        {
            try
            {
                await Of(instance).Configuration.PutAsync("a", value, cancellationToken: timeout.Token);
                return;
            }
            catch (CoordinatorOutcomeUnknownException) when (!timeout.IsCancellationRequested)
            {
            }
        }
    }

    protected async Task ExecuteAsync(string sql)
    {
        await using NpgsqlConnection connection = await server.ConnectAsync(Database);
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync();
    }

    protected async Task<bool> IsTrueAsync(string query)
    {
        await using NpgsqlConnection connection = await server.ConnectAsync(Database);
        await using NpgsqlCommand command = new(query, connection);
        return await command.ExecuteScalarAsync() is true;
    }

    /// <summary>Locks a table until the returned connection is disposed.</summary>
    protected async Task<NpgsqlConnection> LockAsync(string table)
    {
        NpgsqlConnection connection = await server.ConnectAsync(Database);
        await using NpgsqlCommand command = new($"BEGIN; LOCK {table}", connection);
        await command.ExecuteNonQueryAsync();
        return connection;
    }

    /// <summary>Waits until a statement waits for a table of <see cref="LockAsync"/>.</summary>
    protected async Task UntilBlockingAsync(NpgsqlConnection locking)
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (!await IsTrueAsync($"SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND {locking.ProcessID} = ANY (pg_blocking_pids(pid)))"))
            await Task.Delay(20, timeout.Token);
    }

    /// <summary>Delays the statement that waits for a table of <see cref="LockAsync"/>, and then releases it.</summary>
    protected async Task StallAsync(NpgsqlConnection locking, TimeSpan delay)
    {
        await UntilBlockingAsync(locking);
        await Task.Delay(delay);
        await using NpgsqlCommand release = new("ROLLBACK", locking);
        await release.ExecuteNonQueryAsync();
    }

    protected Task<bool> IsThroughDatabaseAsync() => IsTrueAsync("SELECT EXISTS (SELECT FROM coordinator_orleans.instance_keeper)");

    protected Task<IHost> StartAsync(string? connectionString = null, string? folder = null) =>
        StartAsync(Builder(connectionString, folder));

    [SuppressMessage("Reliability", "CA2000", Justification = "DisposeAsync stops and disposes the host.")]
    protected async Task<IHost> StartAsync(HostApplicationBuilder builder)
    {
        IHost host = Add(builder);
        await host.StartAsync();
        await host.WaitForJoinAsync();
        return host;
    }

    protected IHost Add(HostApplicationBuilder builder)
    {
        IHost host = builder.Build();
        _instances.Add(host);
        return host;
    }

    protected HostApplicationBuilder Builder(string? connectionString = null, string? folder = null, string? environment = null)
    {
        HostApplicationBuilder builder = Empty();
        builder.Environment.EnvironmentName = environment ?? Environments.Production;
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", connectionString ?? ConnectionString)]);
        Register(builder, folder ?? Folder);
        return builder;
    }

    /// <summary>Hosts Coordinator on the connection string "shop". A derived class can use another host.</summary>
    protected virtual void Register(IHostApplicationBuilder builder, string folder) => builder.AddCoordinator("shop", options =>
    {
        options.DataFolder = folder;
        // The heap of this process depends on the other tests.
        options.MaxJoiningHeapBytes = long.MaxValue;
    });

    /// <summary>Creates the builder of an application that has not configured its database yet.</summary>
    protected static HostApplicationBuilder Empty()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = WaitTimeout);
        return builder;
    }

    protected async Task StopAsync(IHost instance)
    {
        _instances.Remove(instance);
        await instance.StopAsync();
        instance.Dispose();
    }

    /// <summary>Disposes an instance that has stopped on its own.</summary>
    protected void Dispose(IHost instance)
    {
        _instances.Remove(instance);
        instance.Dispose();
    }

    protected sealed class NotedLogs : ILoggerProvider, ILogger
    {
        private readonly ConcurrentDictionary<int, TaskCompletionSource<string>> _first = [];
        private readonly ConcurrentDictionary<int, int> _counts = [];

        public Task<string> FirstAsync(int id) => Of(id).Task;

        public int CountOf(int id) => _counts.GetValueOrDefault(id);

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            _counts.AddOrUpdate(eventId.Id, 1, (_, count) => count + 1);
            Of(eventId.Id).TrySetResult(formatter(state, exception));
        }

        public void Dispose()
        {
        }

        private TaskCompletionSource<string> Of(int id) => _first.GetOrAdd(id, _ => new(TaskCreationOptions.RunContinuationsAsynchronously));
    }
}
