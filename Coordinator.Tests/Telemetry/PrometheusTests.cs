using System.Diagnostics;
using System.Text.RegularExpressions;
using Coordinator.Installation.Operator;
using Coordinator.Tests.Architecture;
using Coordinator.Tests.EndToEnd;

namespace Coordinator.Tests.Telemetry;

/// <summary>Runs the shipped alert rules and the manual's scrape configuration in Prometheus.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed partial class PrometheusTests
{
    [PrometheusFact]
    public Task The_alert_rules_pass_their_own_tests() => AlertRuleAssert.PassesAsync(Path.Combine(AlertRuleAssert.Folder, "alerts.test.yml"));

    [PrometheusFact]
    public async Task The_documented_configuration_scrapes_a_secured_server()
    {
        using TestSiloFolder home = new();
        string certificates = Path.Combine(home.Folder, "certs"), token = Path.Combine(home.Folder, "scrape.token");
        await CertificatesCommand.RunAsync(certificates, ["127.0.0.1"], TextWriter.Null);
        await using SiloProcess server = SiloProcess.Start(
            home, "--listen", $"https://127.0.0.1:{home.Port}", "--Coordinator:RequireAuthentication=true",
            $"--Coordinator:Certificate:File={certificates}/silo.pem");
        await server.WroteAsync("is ready");
        File.Copy(Path.Combine(home.DataFolder, "operator.token"), token);

        string configuration = Path.Combine(home.Folder, "prometheus.yml");
        string scrape = Targets().Replace(ReadDocumentedConfiguration(), $"targets: [\"127.0.0.1:{home.Port}\"]")
            .Replace("/etc/prometheus/coordinator-ca.pem", $"{certificates}/ca.pem", StringComparison.Ordinal)
            .Replace("/etc/prometheus/coordinator.token", token, StringComparison.Ordinal);
        await File.WriteAllTextAsync(configuration, $"global: {{ scrape_interval: 2s }}\n{scrape}");

        string address = $"127.0.0.1:{FreePort.Find()}";
        using Process prometheus = Process.Start(
            "prometheus",
            [$"--config.file={configuration}", $"--storage.tsdb.path={home.Folder}/tsdb", $"--web.listen-address={address}", "--log.level=error"]);
        try
        {
            await UntilAsync(() => HasSampleAsync(address, "coordinator_group_ready == 1"));
        }
        finally
        {
            prometheus.Kill();
            await prometheus.WaitForExitAsync();
        }
    }

    private static string ReadDocumentedConfiguration() =>
        File.ReadAllText(Path.Combine(RepositoryRoot.Path, "docs/operations/monitoring.md")).Split("```yaml\n")[1].Split("```")[0];

    private static async Task<bool> HasSampleAsync(string prometheus, string query)
    {
        using HttpClient http = new();
        try
        {
            string response = await http.GetStringAsync(new Uri($"http://{prometheus}/api/v1/query?query={Uri.EscapeDataString(query)}"));
            return response.Contains("\"value\"", StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            // Prometheus is still starting.
            return false;
        }
    }

    [GeneratedRegex(@"targets: \[.*\]")]
    private static partial Regex Targets();
}
