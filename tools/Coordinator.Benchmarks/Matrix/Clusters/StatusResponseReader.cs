using System.Text.Json.Nodes;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>Interprets a response of <c>/v1/status</c>. Null stands for a server that did not respond.</summary>
internal static class StatusResponseReader
{
    /// <summary>
    /// Returns the machine that leads the first group, if all peers have caught up on separate silos.
    /// </summary>
    /// <param name="server">The server that responded, whose name the status can omit.</param>
    public static string? LeaderIfHealthy(JsonNode? status, string server) =>
        (bool?)status?["ready"] == true && Items(status, "groups").All(IsHealthy)
        && Items(status["groups"]![0], "peers").FirstOrDefault(peer => (string?)peer["state"] == "leader") is { } leader
            ? (PrimaryOfEarlierVersion(status) ?? (string?)leader["silo"] ?? server).Split(':', '/')[0]
            : null;

    public static long? LostPeer(JsonNode? status, int group) =>
        (long?)Items(status?["groups"]?[group], "peers").FirstOrDefault(peer => (string?)peer["state"] is "lost" or "quarantined")?["peer"];

    /// <summary>Returns one line for each notice, warning, unreachable server and peer with a problem.</summary>
    public static IEnumerable<string> Problems(JsonNode? status) =>
    [
        .. Items(status, "groups").Select(group => (string?)group["notice"]).OfType<string>(),
        .. Items(status, "groups").SelectMany(group => Items(group, "peers")).Where(peer => !IsRunning(peer) || peer["detail"] is not null)
            .Select(peer => $"{peer["silo"]} [{peer["database"]}] {peer["state"]}: {peer["detail"]}"),
        .. Items(status, "silos").Where(silo => (string?)silo["link"] is not ("up" or "self")).Select(silo => $"{silo["silo"]} is {silo["link"]}"),
        .. Items(status, "silos").SelectMany(silo => Items(silo, "warnings").Select(warning => $"{silo["silo"]}: {warning["detail"]}")),
        .. Items(status?["database"], "refusals").Append(status?["database"]?["outage"]).OfType<JsonNode>().Select(problem => $"{problem}"),
    ];

    // With ThroughDatabase, version 0.1.0 keeps showing a former primary instance as the peer's silo.
    private static string? PrimaryOfEarlierVersion(JsonNode status) =>
        (string?)status["program"] == "0.1.0" && Items(status, "silos").ToArray() is [var only] ? (string?)only["silo"] : null;

    private static bool IsHealthy(JsonNode group)
    {
        JsonNode[] peers = [.. Items(group, "peers")];
        return (int?)group["votersCaughtUp"] == peers.Length && peers.All(IsRunning)
            && peers.DistinctBy(peer => (string?)peer["silo"]).Count() == peers.Length;
    }

    private static bool IsRunning(JsonNode peer) => (string?)peer["state"] is "leader" or "follower";

    private static IEnumerable<JsonNode> Items(JsonNode? parent, string name) => parent?[name]?.AsArray().OfType<JsonNode>() ?? [];
}
