using System.Diagnostics;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;

namespace Coordinator.Benchmarks.Etcd;

/// <summary>
/// A new three-member etcd cluster with default settings, which include fsync and a 100 ms heartbeat interval.
/// Disposing it stops the members and deletes their data.
/// </summary>
internal sealed class EtcdCluster : IFailoverCluster
{
    public const string Program = "etcd";

    private const int Members = 3;

    // Raise the default 2 GiB quota, at which etcd rejects writes. The benchmark never compacts, because that would
    // slow etcd down.
    private const long MaxBytes = 64L << 30;
    private static readonly TimeSpan MaxStartTime = TimeSpan.FromMinutes(1);

    private readonly List<ServerProcess> _members = [];
    private readonly string _folder = Directory.CreateTempSubdirectory("coordinator-benchmark-etcd-").FullName;
    private readonly string _program;
    private string[] _urls = [];
    private string[] _peerUrls = [];

    private EtcdCluster(string program) => _program = program;

    public IEnumerable<int> Pids => _members.Select(member => member.Pid);

    /// <summary>Asks a member for its version.</summary>
    public async Task<string> ReadVersionAsync(CancellationToken cancellationToken)
    {
        using HttpClient http = new();
        return $"{JsonNode.Parse(await http.GetStringAsync(new Uri($"{_urls[0]}/version"), cancellationToken))?["etcdserver"]}";
    }

    public static async Task<EtcdCluster> StartAsync(string program, CancellationToken cancellationToken)
    {
        EtcdCluster cluster = new(program);
        try
        {
            cluster.Begin();
            await cluster.ReadyAsync(cancellationToken);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Returns the addresses of all members with the leader first, or an empty array if a member is unresponsive or
    /// there is no leader.
    /// </summary>
    public async Task<string[]> AddressesAsync(CancellationToken cancellationToken)
    {
        List<(string Url, bool Leads)> members = [];
        foreach (string url in _urls)
        {
            using GrpcChannel channel = GrpcChannel.ForAddress(url);
            try
            {
                StatusResponse status = await new Maintenance.MaintenanceClient(channel).StatusAsync(
                    new StatusRequest(), deadline: DateTime.UtcNow.AddSeconds(5), cancellationToken: cancellationToken);
                members.Add((url, status.Leader == status.Header.MemberId));
            }
            catch (RpcException) when (!cancellationToken.IsCancellationRequested)
            {
                return [];
            }
        }
        return members.Any(member => member.Leads) ? [.. members.OrderByDescending(member => member.Leads).Select(member => member.Url)] : [];
    }

    public async Task<int> LeaderAsync(CancellationToken cancellationToken = default) =>
        Array.IndexOf(_urls, (await ReadyAsync(cancellationToken))[0]);

    public int PidOf(int server) => _members[server].Pid;

    public async Task RestartAsync(int server)
    {
        await _members[server].DisposeAsync();
        _members[server] = StartMember(server);
        await ReadyAsync(CancellationToken.None);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_members.Select(member => member.DisposeAsync().AsTask()));
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>Waits until all members respond and there is a leader.</summary>
    /// <returns>The same as <see cref="AddressesAsync"/>.</returns>
    private async Task<string[]> ReadyAsync(CancellationToken cancellationToken)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            if (await AddressesAsync(cancellationToken) is { Length: > 0 } addresses)
                return addresses;
            if (_members.FirstOrDefault(member => member.HasExited) is { } ended)
                throw new InvalidOperationException($"etcd exited:\n{ended.Output}");
            if (Stopwatch.GetElapsedTime(startedAt) > MaxStartTime)
                throw new InvalidOperationException($"etcd has no leader after {MaxStartTime}:\n{_members[0].Output}");
            await Task.Delay(100, cancellationToken);
        }
    }

    private void Begin()
    {
        _urls = [.. Enumerable.Range(0, Members).Select(_ => $"http://127.0.0.1:{ServerProcess.FreePort()}")];
        _peerUrls = [.. Enumerable.Range(0, Members).Select(_ => $"http://127.0.0.1:{ServerProcess.FreePort()}")];
        _members.AddRange(Enumerable.Range(0, Members).Select(StartMember));
    }

    private ServerProcess StartMember(int i) => ServerProcess.Start(
        _program,
        [
            "--name", $"member{i}", "--data-dir", Path.Combine(_folder, $"member{i}"),
            "--listen-client-urls", _urls[i], "--advertise-client-urls", _urls[i],
            "--listen-peer-urls", _peerUrls[i], "--initial-advertise-peer-urls", _peerUrls[i],
            "--initial-cluster", string.Join(',', _peerUrls.Select((peer, member) => $"member{member}={peer}")),
            "--initial-cluster-state", "new", "--quota-backend-bytes", $"{MaxBytes}",
            "--logger", "zap", "--log-level", "error",
        ],
        "ETCD_");
}
