using System.Diagnostics;

namespace Coordinator.Benchmarks;

/// <summary>A silo of its own process on fresh data, with a private PostgreSQL; gone without a trace when disposed.</summary>
internal sealed class SiloUnderTest : IAsyncDisposable
{
    private static readonly TimeSpan StartTimeMax = TimeSpan.FromSeconds(120);

    private static readonly HttpClient Plain = new();

    private readonly string _folder;
    private readonly HttpClient _http;
    private readonly string[] _options;
    private ServerProcess _process;
    private PostgresServer[] _servers = [];

    private SiloUnderTest(string folder, string address, HttpClient http, string[] options)
    {
        _folder = folder;
        _http = http;
        _options = options;
        Address = address;
        _process = StartProcess();
    }

    public string Address { get; }

    public int Pid => _process.Pid;

    public string DataFolder => Path.Combine(_folder, "data");

    /// <summary>Where the build puts the silo, beside these benchmarks: without the packages that only they need.</summary>
    private static string Program
    {
        get
        {
            DirectoryInfo own = new(AppContext.BaseDirectory);
            string built = Path.Combine(own.Parent!.Parent!.FullName, "Coordinator.Silo", own.Name, "Coordinator.Silo.dll");
            return File.Exists(built) ? built : Path.Combine(own.FullName, "Coordinator.Silo.dll");
        }
    }

    public static async Task<SiloUnderTest> StartAsync()
    {
        SiloUnderTest silo = Begin($"http://127.0.0.1:{ServerProcess.FreePort()}");
        try
        {
            await silo.ReadyAsync();
            return silo;
        }
        catch
        {
            await silo.DisposeAsync();
            throw;
        }
    }

    /// <param name="options">More of the command line.</param>
    public static SiloUnderTest Begin(string address, params string[] options) => Begin(address, Plain, options);

    /// <inheritdoc cref="Begin(string, string[])"/>
    /// <param name="http">One that believes the silo's certificate.</param>
    public static SiloUnderTest Begin(string address, HttpClient http, params string[] options) => new(CreateFolder(), address, http, options);

    /// <summary>A new one for the data of a silo or of a private PostgreSQL.</summary>
    public static string CreateFolder()
    {
        string folder = Directory.CreateTempSubdirectory("coordinator-benchmark-").FullName;
        // PostgreSQL's user has to enter it, or the cluster would be kept elsewhere and stay behind.
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(folder, (UnixFileMode)0b111_101_101);
        return folder;
    }

    /// <summary>Until it is ready again, on what it has stored.</summary>
    public async Task RestartAsync()
    {
        await StopAsync();
        await _process.DisposeAsync();
        _process = StartProcess();
        await ReadyAsync();
    }

    /// <summary>Ends it; its data stay until it is disposed. Of silos that share a PostgreSQL all have to be stopped before.</summary>
    public async Task StopAsync()
    {
        if (!_process.HasExited)
            _servers = PostgresServer.FindAll(DataFolder);
        await _process.StopAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await _process.DisposeAsync();
        foreach (PostgresServer server in _servers.Union(PostgresServer.FindAll(DataFolder)))
            server.Remove();
        Directory.Delete(_folder, recursive: true);
    }

    public async Task ReadyAsync(CancellationToken cancellationToken = default)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (!await IsReadyAsync(cancellationToken))
        {
            if (_process.HasExited)
                throw new InvalidOperationException($"The silo has ended:\n{_process.Output}");
            if (Stopwatch.GetElapsedTime(startedAt) > StartTimeMax)
                throw new InvalidOperationException($"The silo did not get ready within {StartTimeMax}:\n{_process.Output}");
            await Task.Delay(50, cancellationToken);
        }
    }

    private ServerProcess StartProcess() => ServerProcess.Start(
        "dotnet", [Program, "--listen", Address, "--data", DataFolder, .. _options], "Coordinator__", "ConnectionStrings__");

    private async Task<bool> IsReadyAsync(CancellationToken cancellationToken)
    {
        try
        {
            using HttpResponseMessage answer = await _http.GetAsync(new Uri(Address + "/health/ready"), cancellationToken);
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
