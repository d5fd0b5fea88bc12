using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Silo;

/// <summary>The Helm chart: its files, and where there is a Helm, what Kubernetes is given.</summary>
public sealed partial class ChartTests
{
    private const string Chart = "deploy/helm/coordinator";
    private static readonly string[] Given = ["operatorToken.existingSecret=operator", "tls.certManager.issuer=authority"];
    private static readonly string[] OwnServers = [.. Given, "databases.existingSecret=databases"];
    private static readonly string[] Operated = [.. Given, "databases.cloudNativePg.enabled=true"];

    [Fact]
    public void Templates_use_values_that_the_chart_has()
    {
        using var schema = JsonDocument.Parse(File.ReadAllText(PathOf("values.schema.json")));
        string[] used = [.. Directory.GetFiles(PathOf("templates"), "*", SearchOption.AllDirectories)
            .SelectMany(file => Value().Matches(File.ReadAllText(file))).Select(match => match.Groups[1].Value).Distinct()];

        Assert.InRange(used.Length, 30, 100);
        Assert.All(used, value =>
        {
            JsonElement at = schema.RootElement;
            foreach (string name in value.Split('.'))
                Assert.True(at.GetProperty("properties").TryGetProperty(name, out at), value);
        });
    }

    [HelmFact]
    public async Task One_server_at_a_time_may_be_taken_the_silos_own_among_them()
    {
        string[] objects = await RenderAsync(Operated);

        string budget = Find(objects, "PodDisruptionBudget", "coordinator-databases");
        Assert.Contains("minAvailable: 3\n", budget, StringComparison.Ordinal);
        string[] servers = ["coordinator-silos", "coordinator-peer1", "coordinator-peer2", "coordinator-peer3"];
        Assert.All(servers, server =>
        {
            Assert.Contains($"\"{server}\"", budget, StringComparison.Ordinal);
            // Its connections are the silos', which never end by themselves.
            Assert.Contains("\n  smartShutdownTimeout: 0\n", Find(objects, "Cluster", server), StringComparison.Ordinal);
        });
    }

    [HelmFact]
    public async Task What_is_not_ready_keeps_no_node_from_being_drained()
    {
        const string Policy = "\n  unhealthyPodEvictionPolicy: AlwaysAllow\n";
        string[] names = ["coordinator", "coordinator-databases"];
        string[] objects = await RenderAsync(Operated);
        Assert.All(names, name => Assert.Contains(Policy, Find(objects, "PodDisruptionBudget", name), StringComparison.Ordinal));

        // An earlier Kubernetes refuses what it doesn't know.
        string[] earlier = await RenderAsync(Operated, "--kube-version", "1.25.0");
        Assert.All(names, name => Assert.DoesNotContain("unhealthy", Find(earlier, "PodDisruptionBudget", name), StringComparison.Ordinal));
    }

    [HelmFact]
    public async Task A_password_that_the_operator_of_the_servers_renews_is_read_from_its_file()
    {
        string silos = Find(await RenderAsync(Operated), "StatefulSet", "coordinator");
        Assert.All((string[])["silos", "peer1", "peer2", "peer3"], name =>
        {
            Assert.Contains($"value: Host=coordinator-{name}-rw;Database=coordinator;Username=coordinator;Passfile=/databases/{name}\n", silos, StringComparison.Ordinal);
            Assert.Contains($"secret: {{name: coordinator-{name}-app, items: [{{key: pgpass, path: {name}}}]}}", silos, StringComparison.Ordinal);
        });
        Assert.Contains("{name: databases, mountPath: /databases, readOnly: true}", silos, StringComparison.Ordinal);

        string own = Find(await RenderAsync(OwnServers), "StatefulSet", "coordinator");
        Assert.Contains("secretKeyRef: {name: databases, key: peer2}", own, StringComparison.Ordinal);
        Assert.DoesNotContain("/databases", own, StringComparison.Ordinal);
    }

    [HelmFact]
    public async Task A_silo_is_sent_callers_when_it_is_ready_and_restarted_only_when_it_does_not_answer()
    {
        string silos = Find(await RenderAsync(OwnServers), "StatefulSet", "coordinator");
        Assert.Matches(@"readinessProbe:\s+httpGet: \{path: /health/ready,", silos);
        Assert.Matches(@"livenessProbe:\s+httpGet: \{path: /health/live,", silos);
    }

    private static string PathOf(string file) => Path.Combine(RepositoryRoot.Path, Chart, file);

    private static string Find(string[] objects, string kind, string name) =>
        Assert.Single(objects, one => one.Contains($"\nkind: {kind}\n", StringComparison.Ordinal) && one.Contains($"\n  name: {name}\n", StringComparison.Ordinal));

    private static async Task<string[]> RenderAsync(string[] values, params string[] options)
    {
        ProcessStartInfo start = new(HelmFactAttribute.Helm!) { RedirectStandardOutput = true, RedirectStandardError = true };
        foreach (string word in (string[])["template", "coordinator", PathOf(""), "--set", string.Join(',', values), "--kube-version", "1.30.0", .. options])
            start.ArgumentList.Add(word);
        using Process helm = Process.Start(start)!;
        Task<string> problem = helm.StandardError.ReadToEndAsync();
        string rendered = await helm.StandardOutput.ReadToEndAsync();
        await helm.WaitForExitAsync();
        Assert.True(helm.ExitCode == 0, await problem);
        return rendered.Split("\n---\n");
    }

    [GeneratedRegex(@"\.Values\.([A-Za-z.]+)")]
    private static partial Regex Value();
}
