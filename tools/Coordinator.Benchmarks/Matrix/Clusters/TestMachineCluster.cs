using System.Text.Json.Nodes;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Installation.Postgres;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>A deployment that runs on test machines. Disposing it erases the machines.</summary>
internal abstract class TestMachineCluster(FailureMatrixTopology deployment, FailureMatrixOptions options, HttpMessageHandler handler) : IAsyncDisposable
{
    private const int MaxExits = 5;

    private readonly HttpClient _http = new(handler) { Timeout = TimeSpan.FromSeconds(5) };
    private readonly Lock _logging = new();

    public FailureMatrixTopology Deployment => deployment;

    public FailureMatrixOptions Options => options;

    public TestMachine[] Machines { get; } = [.. "abc".Union(deployment.Databases).Select(letter => new TestMachine(letter))];

    public TestMachine[] Servers => Machines[..3];

    public ReplicatedDatabasePair? Pair { get; private set; }

    public ClientProgressRecorder Timeline { get; } = new(TimeProvider.System);

    /// <summary>The port on which the servers reach each other.</summary>
    public abstract int PeerPort { get; }

    /// <summary>The token of all requests, if the servers require authentication.</summary>
    protected virtual string? Token => null;

    public async Task StartAsync()
    {
        foreach (TestMachine machine in Servers)
            machine.Server = new SupervisedProcess(machine, () => CommandOf(machine), line => OnOutput(machine, line));
        if (deployment.IsReplicated)
            Pair = new ReplicatedDatabasePair(Machines[^2], Machines[^1], deployment.HasProxy, options.HealTimeout);
        string? programs = null;
        foreach (TestMachine machine in deployment.Databases.Select(MachineOf))
        {
            string folder = programs ??= (await InstalledPostgresFinder.OfThisMachine(null).FindAsync(null, CancellationToken.None)).Folder;
            machine.Database = new SupervisedProcess(
                machine, () => TestMachinePostgresServer.Command(machine, folder, machine == Pair?.Standby ? Pair.Primary : null),
                line => Log($"{machine.Letter}-postgres", line));
        }
        await RepairAsync();
        await AwaitHealthyAsync();
    }

    public TestMachine MachineOf(char letter) => Machines[letter - 'a'];

    /// <summary>Returns the server's own machine if it has a database, and otherwise the shared database's.</summary>
    public TestMachine DatabaseOf(TestMachine server) => server.Database is null ? Pair?.Primary ?? Machines[^1] : server;

    public async Task RepairAsync()
    {
        await Task.WhenAll(Machines.Select(machine => machine.RepairAsync()));
        await (Pair?.SynchronizeAsync() ?? Task.CompletedTask);
    }

    /// <summary>
    /// Waits until all servers are healthy and agree on the leader, and returns the leader's machine.
    /// </summary>
    public async Task<TestMachine> AwaitHealthyAsync()
    {
        TestMachine? leader = null;
        JsonNode?[] statuses = [];
        if (await Poll.UntilAsync(IsHealthyAsync, options.HealTimeout))
            return leader!;
        Array.ForEach(statuses, status => Log("status", status?.ToJsonString() ?? "No response."));
        throw new TimeoutException($"The servers did not become healthy within {options.HealTimeout.TotalSeconds:F0} s. See {deployment.Name}-status.log.");

        async Task<bool> IsHealthyAsync()
        {
            if (Array.Find(Servers, server => server.Server!.Exits.Count >= MaxExits) is { } failing)
                throw new TimeoutException($"{failing.Name} did not become healthy in {MaxExits} starts. See {deployment.Name}-{failing.Letter}.log.");
            statuses = await Task.WhenAll(Servers.Select(StatusAsync));
            leader = LeaderIfHealthy(statuses);
            return leader is not null;
        }
    }

    /// <summary>Runs the client that prefers a server, and records its progress in <see cref="Timeline"/>.</summary>
    public abstract Task ProbeAsync(TestMachine server, CancellationToken cancellationToken);

    /// <summary>Returns a server's status, or null if the server does not respond.</summary>
    public abstract Task<JsonNode?> StatusAsync(TestMachine server);

    public void Log(string file, string line)
    {
        lock (_logging)
            File.AppendAllText(Path.Combine(options.Logs, $"{deployment.Name}-{file}.log"), $"{DateTime.UtcNow:HH:mm:ss.fff} {line}\n");
    }

    /// <summary>Writes a line to the log of every server.</summary>
    public void Announce(string line) => Array.ForEach(Servers, server => Log($"{server.Letter}", $"matrix: {line}"));

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Machines.Select(machine => machine.EraseAsync()));
        await (Pair?.DisposeAsync() ?? ValueTask.CompletedTask);
        _http.Dispose();
    }

    protected abstract string[] CommandOf(TestMachine server);

    protected abstract TestMachine? LeaderIfHealthy(JsonNode?[] statuses);

    /// <summary>Handles a line from a server or from its client.</summary>
    protected void OnOutput(TestMachine server, string line)
    {
        if (!Timeline.TryRecord(server.Letter, line))
            Log($"{server.Letter}", line);
    }

    /// <summary>Returns all servers in the order in which a client of the given server tries them.</summary>
    protected TestMachine[] StartingAt(TestMachine server) => [.. Servers.OrderBy(other => (other.Letter - server.Letter + 3) % 3)];

    /// <summary>
    /// Sends a GET request, or a POST request if there is a body. A failure is logged and returns null.
    /// </summary>
    protected async Task<JsonNode?> RequestAsync(string url, string? body = null, CancellationToken cancellationToken = default)
    {
        using HttpRequestMessage request = new(body is null ? HttpMethod.Get : HttpMethod.Post, url);
        request.Content = body is null ? null : new StringContent(body, null, "application/json");
        request.Headers.Authorization = Token is null ? null : new("Bearer", Token);
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request, cancellationToken);
            string text = await response.Content.ReadAsStringAsync(cancellationToken);
            if (response.IsSuccessStatusCode)
                return JsonNode.Parse(text);
            Log("requests", $"{url}: {response.StatusCode} {text}");
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            Log("requests", $"{url}: {e.Message}");
        }
        return null;
    }
}
