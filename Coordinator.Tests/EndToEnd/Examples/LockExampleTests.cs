using System.Net;
using System.Text.Json;
using Coordinator.Tests.Links;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.EndToEnd.Examples;

/// <summary>Runs the examples in samples/Python and samples/Node against a server that it can pause.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Processes")]
[Trait("Category", "Long")]
public sealed class LockExampleTests(RunningSilo silo) : IClassFixture<RunningSilo>
{
    private const int TtlSeconds = 5;
    private const int Forever = 3600;
    private const string Unconfirmed = "the server did not confirm it in time";

    [InterpreterFact(LockExample.Python)]
    [Trait("Category", "Extended")]
    public Task The_Python_example_works_only_while_it_holds_the_lock() => VerifyAsync(LockExample.Python);

    [InterpreterFact(LockExample.Node)]
    [Trait("Category", "Extended")]
    public Task The_Node_example_works_only_while_it_holds_the_lock() => VerifyAsync(LockExample.Node);

    [InterpreterFact(LockExample.Python)]
    [Trait("Category", "Extended")]
    public Task The_Python_example_fails_over() => FailsOverAsync(LockExample.Python);

    [InterpreterFact(LockExample.Node)]
    [Trait("Category", "Extended")]
    public Task The_Node_example_fails_over() => FailsOverAsync(LockExample.Node);

    /// <summary>The first address is down, and the second stops responding to a holder and a waiter.</summary>
    private async Task FailsOverAsync(string interpreter)
    {
        await silo.Process.ReadyAsync();
        using HttpClient http = new() { BaseAddress = silo.Home.Address };
        await using LinkRelay down = new(), failing = new() { Target = new IPEndPoint(IPAddress.Loopback, silo.Home.Address.Port) };
        Uri[] servers = [new($"http://{down.Address.Authority}"), new($"http://{failing.Address.Authority}"), silo.Home.Address];
        string name = $"failover/{interpreter}";
        using LockExample holder = new(interpreter, servers, name, workSeconds: 15, ttlSeconds: 10);
        long first = await holder.WriteAsync();
        using LockExample waiter = new(interpreter, servers, name, workSeconds: 1, ttlSeconds: 10);
        while ((await http.GetFromJsonAsync<JsonElement>($"/v1/locks/{name}")).GetProperty("waiters").GetArrayLength() == 0)
            await holder.WriteAsync();

        failing.StopResponding();

        await holder.FinishesAsync();
        Assert.True(await waiter.WriteAsync() > first);
        await waiter.FinishesAsync();
    }

    private async Task VerifyAsync(string interpreter)
    {
        using HttpClient http = new() { BaseAddress = silo.Home.Address };
        await silo.Process.ReadyAsync();
        await KeepsAndReleasesAsync(interpreter, http);
        await Task.WhenAll(StopsWhenServerIsPausedAsync(interpreter), RejectsWeakConfirmationsAsync(interpreter));
    }

    private async Task KeepsAndReleasesAsync(string interpreter, HttpClient http)
    {
        string name = $"{interpreter}/größe 100%?";
        string path = $"/v1/locks/{Uri.EscapeDataString(name)}";
        using LockExample forced = new(interpreter, silo.Home.Address, name, Forever, TtlSeconds);
        long first = await forced.WriteAsync();
        Assert.Equal(first, (await http.GetFromJsonAsync<JsonElement>(path)).GetProperty("holders")[0].GetProperty("token").GetInt64());

        // The holder and the waiter both outlive their TTL, because each write takes at least half a second.
        using LockExample waiter = new(interpreter, silo.Home.Address, name, workSeconds: 2, TtlSeconds);
        while ((await http.GetFromJsonAsync<JsonElement>(path)).GetProperty("waiters").GetArrayLength() == 0)
            await forced.WriteAsync();
        for (int write = 0; write < 2 * TtlSeconds + 2; write++)
            Assert.Equal(first, await forced.WriteAsync());

        using HttpResponseMessage released = await http.PostAsync($"{path}/force-release", null);
        released.EnsureSuccessStatusCode();
        await forced.LosesAsync("the server revoked it");
        Assert.True(await waiter.WriteAsync() > first);
        await waiter.FinishesAsync();
        Assert.Empty((await http.GetFromJsonAsync<JsonElement>($"/v1/locks?prefix={interpreter}/")).GetProperty("locks").EnumerateArray());
    }

    private async Task StopsWhenServerIsPausedAsync(string interpreter)
    {
        using LockExample holder = new(interpreter, silo.Home.Address, $"{interpreter}/paused", Forever, TtlSeconds);
        await holder.WriteAsync();
        silo.Process.Signal(UnixSignal.Stop);
        try
        {
            await holder.LosesAsync(Unconfirmed);
        }
        finally
        {
            silo.Process.Signal(UnixSignal.Continue);
        }
    }

    /// <summary>Uses a stub that responds after the TTL, or omits the grants from keep-alive responses.</summary>
    private static async Task RejectsWeakConfirmationsAsync(string interpreter)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication stub = builder.Build();
        stub.Run(async context =>
        {
            if (context.Request.Path == "/late/v1/sessions")
                await Task.Delay(TimeSpan.FromSeconds(1.1));
            await context.Response.WriteAsync("""{"sessionId":"1","token":7}""");
        });
        await stub.StartAsync();
        Uri address = new(stub.Urls.Single());

        using LockExample late = new(interpreter, new Uri(address, "late"), "a", Forever, ttlSeconds: 1);
        using LockExample withoutGrants = new(interpreter, address, "a", Forever, ttlSeconds: 1);

        Assert.Empty(await late.LosesAsync(Unconfirmed));
        await withoutGrants.LosesAsync(Unconfirmed);
    }
}
