using System.Diagnostics;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests scripts/cluster. One server is enough, because the script is the subject of the test.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Trait("Category", "Processes")]
public sealed class ClusterScriptTests : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(120);
    private static readonly HttpClient Http = new();

    private readonly TestSiloFolder _home = new();

    public void Dispose() => _home.Dispose();

    [Fact]
    public async Task The_script_starts_kills_restarts_and_stops_its_servers()
    {
        (int code, string up) = await RunAsync("up", "1");
        Assert.Equal(0, code);
        try
        {
            Uri url = new(up.Trim());
            Assert.Equal(up, (await RunAsync("urls")).Output);
            using HttpResponseMessage put = await Http.PutAsync(new Uri(url, "/v1/config/kept"), new StringContent("kept"));
            Assert.True(put.IsSuccessStatusCode);
            Assert.Equal(0, (await RunAsync("kill", "1")).Code);
            Assert.Equal("silo1: down\n", (await RunAsync("status")).Output);
            Assert.Equal(0, (await RunAsync("start", "1")).Code);
            Assert.Equal("kept", await Http.GetStringAsync(new Uri(url, "/v1/config/kept")));
            Assert.Contains("\"ready\":true", (await RunAsync("status")).Output, StringComparison.Ordinal);
            Assert.NotEqual(0, (await RunAsync("kill", "2")).Code);
        }
        finally
        {
            Assert.Equal(0, (await RunAsync("down")).Code);
        }
        Assert.Equal("silo1: down\n", (await RunAsync("status")).Output);
    }

    private async Task<(int Code, string Output)> RunAsync(params string[] words)
    {
        ProcessStartInfo info = new(Path.Combine(RepositoryRoot.Path, "scripts", "cluster"), words)
        {
            RedirectStandardOutput = true,
        };
        info.Environment["COORDINATOR_CLUSTER_FOLDER"] = _home.DataFolder;
        info.Environment["COORDINATOR_SILO"] = Path.Combine(SiloProcess.ProgramFolder, "Coordinator.Silo.dll");
        using Process script = Process.Start(info)!;
        string output = await script.StandardOutput.ReadToEndAsync().WaitAsync(WaitTimeout);
        await script.WaitForExitAsync().WaitAsync(WaitTimeout);
        return (script.ExitCode, output);
    }
}
