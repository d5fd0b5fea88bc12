using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Coordinator.Replica.State;

namespace Coordinator.Tests.Upgrade.Fixtures;

/// <summary>Compares a cluster with the responses that a release recorded. Later versions can add fields.</summary>
internal static class FixtureAssert
{
    private const string ContendedLock = "/v1/locks/orders/1s/contended";

    /// <summary>The fields that depend on the elapsed time, and the wording of errors.</summary>
    private static readonly string[] VaryingFields =
    [
        "remainingSeconds", "ageSeconds", "heldSeconds", "waitedSeconds", "agoSeconds", "releaseRequestedSeconds", "expiresInSeconds",
        "lastSuccessAgoSeconds", "runningSeconds", "detail",
    ];

    /// <summary>The fields of the application's own job that describe the running instances.</summary>
    private static readonly string[] InstanceFields = ["instances", "instanceCount", "followed"];

    public static async Task HasAllDataAsync(StoredFixture fixture, string url)
    {
        Assert.True(fixture.Responses.Length >= 20, $"{fixture.Name} has only {fixture.Responses.Length} responses.");
        await MatchAsync(fixture.Responses, url);
    }

    /// <summary>Asserts that the level was raised only to the minimum, so that a downgrade is possible.</summary>
    public static async Task IsUnconfirmedAsync(StoredFixture fixture, string url)
    {
        FixtureApi api = new(url);
        Assert.Equal(Math.Max(fixture.Level, FeatureLevels.Minimum), await api.ReadLevelAsync());
        Assert.True((bool)(await api.GetAsync("/v1/status"))["upgrade"]!["canGoBack"]!);
    }

    /// <summary>Asserts that a restored backup has the settings, secrets and access rules.</summary>
    public static async Task HasRestoredDataAsync(StoredFixture fixture, string url)
    {
        List<RecordedResponse> kept = [];
        foreach (RecordedResponse response in fixture.Responses)
        {
            if (response.Path is "/v1/config?prefix=app/")
                kept.Add(response with { Body = WithoutSessionKeys(response.Body!) });
            else if (response.Path is "/v1/config?prefix=secrets/&secrets=true" or "/v1/access" or "/v1/access/tokens" || response.Sha256 is not null)
                kept.Add(response);
        }
        Assert.NotEmpty(kept);
        await MatchAsync(kept, url);
    }

    /// <summary>Releases a stored lock, and asserts that its stored waiter gets it with a higher token.</summary>
    /// <returns>The new token.</returns>
    public static async Task<long> PassesLockToWaiterAsync(string url)
    {
        FixtureApi api = new(url);
        JsonNode held = await api.GetAsync(ContendedLock);
        JsonNode holder = held["holders"]![0]!, waiter = held["waiters"]![0]!;

        await api.PostAsync($"{ContendedLock}/release", new { sessionId = (string?)holder["sessionId"] });

        JsonNode next = (await api.GetAsync(ContendedLock))["holders"]![0]!;
        Assert.Equal((string?)waiter["sessionId"], (string?)next["sessionId"]);
        Assert.InRange((long)next["token"]!, (long)holder["token"]! + 1, long.MaxValue);
        return (long)next["token"]!;
    }

    public static async Task WaiterHoldsLockAsync(string url, long token) =>
        Assert.Equal(token, (long)(await new FixtureApi(url).GetAsync(ContendedLock))["holders"]![0]!["token"]!);

    /// <summary>Asserts everything that <see cref="PassesLockToWaiterAsync"/> leaves unchanged.</summary>
    public static Task HasAllDataButLocksAsync(StoredFixture fixture, string url) => MatchAsync(
        fixture.Responses.Where(response => response.Path.Split('/', '?')[2] is not ("locks" or "sessions" or "holdings")), url);

    private static async Task MatchAsync(IEnumerable<RecordedResponse> responses, string url)
    {
        List<string> differences = [];
        foreach (RecordedResponse recorded in responses)
        {
            (int status, byte[] body) = await new FixtureApi(url).GetAsync(recorded.Path, recorded.Token);
            differences.AddRange(Compare(recorded, status, body));
        }
        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    private static IEnumerable<string> Compare(RecordedResponse recorded, int status, byte[] bytes)
    {
        string body = recorded.Sha256 is null ? Encoding.UTF8.GetString(bytes) : Convert.ToHexStringLower(SHA256.HashData(bytes));
        string expected = recorded.Sha256 ?? recorded.Body!;
        if (status != recorded.Status || !expected.StartsWith('{'))
            return (status, body) == (recorded.Status, expected) ? [] : [$"{recorded.Path} was {recorded.Status} {expected}, but is {status} {body}"];

        JsonObject earlier = JsonNode.Parse(expected)!.AsObject(), now = JsonNode.Parse(body)!.AsObject();
        if (recorded.Path == "/v1/jobs/shop/leap-day")
            Array.ForEach(InstanceFields, field => earlier.Remove(field));

        // This listing must keep hiding secrets. It can also hide those that the release showed.
        if (recorded.Path == "/v1/config?prefix=secrets/")
            earlier["entries"]!.AsArray().ToList().ForEach(entry => entry!.AsObject().Remove("value"));

        // The raise of the feature level is audited too.
        if (recorded.Path.StartsWith("/v1/audit", StringComparison.Ordinal))
            now["changes"] = new JsonArray([.. now["changes"]!.AsArray().Take(earlier["changes"]!.AsArray().Count).Select(record => record!.DeepClone())]);
        return Compare(recorded.Path + " ", earlier, now);
    }

    private static IEnumerable<string> Compare(string path, JsonNode? earlier, JsonNode? now) => (earlier, now) switch
    {
        (JsonObject fields, JsonObject others) => fields
            .Where(field => !VaryingFields.Contains(field.Key))
            .SelectMany(field => Compare($"{path}.{field.Key}", field.Value, others[field.Key])),
        (JsonArray items, JsonArray others) when items.Count == others.Count =>
            items.SelectMany((item, index) => Compare($"{path}[{index}]", item, others[index])),
        _ when JsonNode.DeepEquals(earlier, now) => [],
        _ => [$"{path} was {earlier?.ToJsonString()}, but is {now?.ToJsonString()}"],
    };

    // No session survives a restore, and a session's keys are deleted with it.
    private static string WithoutSessionKeys(string listing)
    {
        JsonNode node = JsonNode.Parse(listing)!;
        node["entries"]!.AsArray().RemoveAll(entry => entry!["sessionId"] is not null);
        return node.ToJsonString();
    }
}
