using System.Text.Json.Nodes;
using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>Three etcd members, whose availability is the reference. Their safety and locks are not checked.</summary>
internal sealed class EtcdTestCluster(FailureMatrixTopology deployment, FailureMatrixOptions options)
    : TestMachineCluster(deployment, options, new SocketsHttpHandler { ConnectTimeout = AttemptTimeout })
{
    // A member without a leader blocks a request for seconds, so the best client switches members early.
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromMilliseconds(200);

    public override int PeerPort => 2380;

    public override Task ProbeAsync(TestMachine server, CancellationToken cancellationToken)
    {
        return Task.WhenAll(RepeatAsync("put", ClientProbeEventKind.Wrote), RepeatAsync("range", ClientProbeEventKind.Read));

        async Task RepeatAsync(string operation, ClientProbeEventKind success)
        {
            for (int failures = 0; !cancellationToken.IsCancellationRequested; await Task.Delay(ClientAvailabilityProbe.Interval, CancellationToken.None))
            {
                using CancellationTokenSource attempt = new(AttemptTimeout);
                if (await RequestAsync($"{UrlOf(StartingAt(server)[failures % 3])}/v3/kv/{operation}", """{"key":"a2V5"}""", attempt.Token) is null)
                    failures++;
                else
                    OnOutput(server, ClientProgressRecorder.LineOf(success));
            }
        }
    }

    public override Task<JsonNode?> StatusAsync(TestMachine server) => RequestAsync($"{UrlOf(server)}/v3/maintenance/status", "{}");

    protected override string[] CommandOf(TestMachine server) =>
    [
        "etcd", "--name", server.Name, "--data-dir", $"{server.Disk}/etcd", "--logger", "zap",
        "--listen-client-urls", UrlOf(server), "--advertise-client-urls", UrlOf(server),
        "--listen-peer-urls", PeerUrlOf(server), "--initial-advertise-peer-urls", PeerUrlOf(server),
        "--initial-cluster", string.Join(',', Servers.Select(member => $"{member.Name}={PeerUrlOf(member)}")),
    ];

    protected override TestMachine? LeaderIfHealthy(JsonNode?[] statuses) =>
        statuses.Select(status => (string?)status?["leader"]).Distinct().ToArray() is [{ } leader]
            ? Servers[Array.FindIndex(statuses, status => (string?)status!["header"]!["member_id"] == leader)]
            : null;

    private static string UrlOf(TestMachine server) => $"http://{server.Address}:2379";

    private string PeerUrlOf(TestMachine server) => $"http://{server.Address}:{PeerPort}";
}
