using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Rivals;

/// <summary>
/// A three-server system that <c>compare --rivals</c> measures through its own client library. The client receives all
/// three addresses.
/// </summary>
internal abstract class ComparedSystem : IAsyncDisposable
{
    public abstract string Name { get; }

    /// <summary>The folder for the files of the servers and the driver.</summary>
    protected string Folder { get; } = Directory.CreateTempSubdirectory("coordinator-benchmark-rival-").FullName;

    protected List<ServerProcess> Servers { get; } = [];

    private ExternalClientDriver? Driver { get; set; }

    /// <summary>Returns the reason why the rival cannot run on this machine, or an empty string if it can.</summary>
    public static string Problem(string name) => name == ComparedSystemNames.EtcdGo ? EtcdGoClientSystem.Problem() : ZooKeeperSystem.Problem();

    /// <summary>Starts a new rival, and disposes it if the start fails.</summary>
    public static async Task<ComparedSystem> StartAsync(ComparedSystem rival, CancellationToken cancellationToken)
    {
        try
        {
            rival.Driver = await rival.StartDriverAsync(cancellationToken);
            return rival;
        }
        catch
        {
            await rival.DisposeAsync();
            throw;
        }
    }

    public abstract bool Supports(BenchmarkCase row);

    /// <inheritdoc cref="ExternalClientDriver.MeasureAsync"/>
    public Task<BenchmarkTargetResult> MeasureAsync(BenchmarkCase row, TimeSpan duration, CancellationToken cancellationToken) =>
        Driver!.MeasureAsync(row, duration, cancellationToken);

    public async ValueTask DisposeAsync()
    {
        Driver?.Dispose();
        await new ParallelDisposal(Servers).DisposeAsync();
        Directory.Delete(Folder, recursive: true);
    }

    /// <summary>Starts the servers, if the rival has its own, and the driver.</summary>
    protected abstract Task<ExternalClientDriver> StartDriverAsync(CancellationToken cancellationToken);
}
