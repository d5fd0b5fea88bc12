using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using Coordinator.Client;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests what a .NET client observes when another caller acts on its grants over HTTP.</summary>
[Collection(RunningSiloCollection.Name)]
[Trait("Category", "Processes")]
[Trait("Category", "Slow")]
public sealed class ThirdPartyActionTests(RunningSilo running)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData("locks", "release")]
    [InlineData("locks", "downgrade")]
    [InlineData("semaphores", "release")]
    [InlineData("elections", "resign")]
    public async Task Holder_loses_a_grant_that_a_third_party_gives_up_in_its_session(string collection, string verb)
    {
        await using CoordinatorClient holder = NewClient();
        await using HoldingHandle grant = collection switch
        {
            "locks" => await holder.Locks.AcquireAsync("third/a", WaitTimeout),
            "semaphores" => await holder.Semaphores.AcquireAsync("third/a", limit: 1, permits: 1, WaitTimeout),
            _ => await holder.Elections.CampaignAsync("third/a", "holder", WaitTimeout),
        };

        // The client has received its first list of grants once it reports this request.
        await PostAsync($"{collection}/third/a/request-release", new { reason = "please" });
        await CanceledAsync(grant.ReleaseRequested);

        (HttpStatusCode status, _) = await PostAsync($"{collection}/third/a/{verb}", new { sessionId = grant.SessionId });

        Assert.Equal(HttpStatusCode.OK, status);
        await CanceledAsync(grant.LostToken);
    }

    private CoordinatorClient NewClient() =>
        new CoordinatorClientBuilder().AddEndpoint(running.Home.Address.ToString()).WithSessionTtl(WaitTimeout * 4).WithRequestTimeout(WaitTimeout).Build();

    private async Task<(HttpStatusCode Status, JsonElement Body)> PostAsync(string path, object body)
    {
        using HttpClient http = new() { BaseAddress = running.Home.Address };
        using HttpResponseMessage response = await http.PostAsJsonAsync($"v1/{path}", body);
        return (response.StatusCode, await response.Content.ReadFromJsonAsync<JsonElement>());
    }

    private static async Task CanceledAsync(CancellationToken token)
    {
        TaskCompletionSource canceled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (token.Register(canceled.SetResult))
            await canceled.Task.WaitAsync(WaitTimeout, CancellationToken.None);
    }
}
