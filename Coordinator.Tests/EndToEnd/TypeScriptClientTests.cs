using System.Diagnostics;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Generates a TypeScript client from a real server's OpenAPI description and runs it.</summary>
[Collection(RunningSiloCollection.Name)]
[Trait("Category", "Processes")]
public sealed class TypeScriptClientTests(RunningSilo running) : IDisposable
{
    private readonly DirectoryInfo _project = Directory.CreateTempSubdirectory("coordinator-typescript-");

    public void Dispose() => _project.Delete(recursive: true);

    [InterpreterFact("npm")]
    [Trait("Category", "Long")]
    public async Task A_generated_client_is_type_checked_and_holds_a_lock()
    {
        foreach (string name in (string[])["package.json", "client.ts"])
            File.Copy(Path.Combine(RepositoryRoot.Path, "Coordinator.Tests/EndToEnd/TypeScriptClient", name), Path.Combine(_project.FullName, name));
        using HttpClient http = new() { BaseAddress = running.Home.Address };
        await File.WriteAllBytesAsync(Path.Combine(_project.FullName, "openapi.json"), await http.GetByteArrayAsync("/v1/openapi.json"));
        await RunNpmAsync("install", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline");

        string output = await RunNpmAsync("test", "--", running.Home.Address.GetLeftPart(UriPartial.Authority));

        Assert.EndsWith("acquired typescript/orders/42: true\nrival: 409\nheld: true\nheld: false\nvalue: green\n", output, StringComparison.Ordinal);
    }

    private async Task<string> RunNpmAsync(params string[] arguments)
    {
        using Process npm = Process.Start(new ProcessStartInfo("npm", ["--no-update-notifier", .. arguments])
        {
            WorkingDirectory = _project.FullName,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(4));
        await using CancellationTokenRegistration killing = timeout.Token.Register(() => npm.Kill(entireProcessTree: true));
        string[] output = await Task.WhenAll(npm.StandardOutput.ReadToEndAsync(), npm.StandardError.ReadToEndAsync());
        await npm.WaitForExitAsync();
        Assert.True(npm.ExitCode == 0, $"npm {arguments[0]} exited with code {npm.ExitCode}:\n{output[0]}\n{output[1]}");
        return output[0].ReplaceLineEndings("\n");
    }
}
