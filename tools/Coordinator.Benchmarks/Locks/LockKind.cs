using Coordinator.Client;
using Medallion.Threading.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Benchmarks.Locks;

/// <summary>One way to take a lock, as an application has it.</summary>
internal abstract class LockKind : IAsyncDisposable
{
    public const string DistributedLock = "DistributedLock.Postgres";
    public const string InApplication = "in the application";
    public const string Cluster = "a cluster of its own";

    public static readonly string[] All = [DistributedLock, InApplication, Cluster];

    /// <param name="address">A connection string, or the silos' addresses with commas between them.</param>
    public static async Task<LockKind> StartAsync(string kind, string address) => kind switch
    {
        DistributedLock => new OfDistributedLock(address),
        InApplication => await Application.StartAsync(address),
        _ => OfCluster(new CoordinatorClient(new CoordinatorClientOptions { Endpoints = address.Split(',') })),
    };

    private static OfClient OfCluster(CoordinatorClient client) => new(client, client);

    /// <summary>However long that takes.</summary>
    public abstract Task<HeldLock> AcquireAsync(string name);

    public abstract ValueTask DisposeAsync();

    private sealed class OfDistributedLock(string connectionString) : LockKind
    {
        // A pool for 100 workers: each lock that is held takes a connection.
        private readonly string _connectionString = connectionString + ";Maximum Pool Size=200";

        public override async Task<HeldLock> AcquireAsync(string name)
        {
            PostgresDistributedLock made = new(new PostgresAdvisoryLockKey(name, allowHashing: true), _connectionString);
            PostgresDistributedLockHandle handle = await made.AcquireAsync();
            return new HeldLock(handle, null, () => handle.HandleLostToken);
        }

        public override ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }

    /// <param name="owner">What ends the client, or the client itself.</param>
    private sealed class OfClient(CoordinatorClient client, IAsyncDisposable owner) : LockKind
    {
        private static readonly TimeSpan Patience = TimeSpan.FromMinutes(10);

        public override async Task<HeldLock> AcquireAsync(string name)
        {
            LockHandle handle = await client.Locks.AcquireAsync(name, Patience);
            return new HeldLock(handle, handle.FencingToken, () => handle.LostToken);
        }

        public override ValueTask DisposeAsync() => owner.DisposeAsync();
    }

    /// <summary>An application with the one line, and nothing else.</summary>
    private sealed class Application(IHost host) : IAsyncDisposable
    {
        public static async Task<LockKind> StartAsync(string connectionString)
        {
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
            builder.Configuration["ConnectionStrings:shop"] = connectionString;
            // No file of this machine's may know more than the database, as in a container.
            builder.AddCoordinator("shop", options => options.DataFolder = Directory.CreateTempSubdirectory("coordinator-benchmark-instance-").FullName);
            IHost host = builder.Build();
            await host.StartAsync();
            return new OfClient(host.Services.GetRequiredService<CoordinatorClient>(), new Application(host));
        }

        public async ValueTask DisposeAsync()
        {
            await host.StopAsync();
            host.Dispose();
        }
    }
}

/// <param name="Token">Null: this kind of lock has none.</param>
/// <param name="Lost">Only if somebody asks for it does DistributedLock watch the connection.</param>
internal sealed record HeldLock(IAsyncDisposable Handle, long? Token, Func<CancellationToken> Lost);
