using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Access;
using Coordinator.Silo.Hosting;

namespace Coordinator.Silo.Http;

/// <summary>/v1/status, and /health/live, /health/started and /health/ready.</summary>
internal sealed class StatusResource(CheckedGateway gateway)
{
    private volatile bool _hasBeenReady;

    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", "/v1/status", (context, _, _) => StatusAsync(context)),
        new("GET", "/health/live", (context, _, _) => LiveAsync(context)),
        new("GET", "/health/started", (context, _, _) => StartedAsync(context)),
        new("GET", "/health/ready", (context, _, _) => ReadyAsync(context)),
    ];

    /// <summary>Whoever watches over the process asks so. He has no token, may not know its name, and learns nothing but whether it serves.</summary>
    public static bool IsHealth(HttpContext context) => RequestTarget.Of(context).Segments is ["health", "live" or "started" or "ready"];

    private bool IsReady => gateway.Gateways.All(group => group.IsReady);

    private Task StatusAsync(HttpContext context) =>
        Answers.WriteAsync(context, ResponseJson.Default.StatusJson, StatusJson.Of(GetStatus(context), IsReady, SiloWarnings.Of(context)));

    /// <summary>Live means that the process answers, and nothing more.</summary>
    public static Task LiveAsync(HttpContext context) =>
        Answers.WriteAsync(context, ResponseJson.Default.HealthJson, new("live"));

    /// <summary>As ready, until it is that for the first time; from then on as live.</summary>
    private Task StartedAsync(HttpContext context)
    {
        _hasBeenReady = _hasBeenReady || (IsReady && gateway.Gateways.All(group => group.HasTakenPart()));
        return _hasBeenReady ? Answers.WriteAsync(context, ResponseJson.Default.HealthJson, new("started")) : ReadyAsync(context);
    }

    private Task ReadyAsync(HttpContext context)
    {
        GroupStatus[] groups = GetStatus(context);
        if (IsReady && !gateway.Gateways.All(group => group.HasTakenPart()))
        {
            return Problems.WriteAsync(
                context, "Starting", "The silo serves through others, and its own peers don't run yet: stop no other silo now.", StatusCodes.Status503ServiceUnavailable);
        }
        return IsReady
            ? Answers.WriteAsync(context, ResponseJson.Default.HealthJson, new("ready", StatusJson.WeakestOf(groups).Durability?.FaultsTolerated))
            : Problems.WriteAsync(context, ErrorCode.NoQuorum, WhyNotReady());
    }

    private string WhyNotReady()
    {
        int missing = gateway.Gateways.Count(group => !group.IsReady);
        return gateway.Groups == 1
            ? "No leader with a quorum and a database that answers now; /v1/status says what each peer does."
            : $"{missing} of {gateway.Groups} groups have no leader with a quorum and a database that answers now; /v1/status says what "
                + "each peer does.";
    }

    /// <summary>Sets the position headers where there is a single group: a position belongs to one.</summary>
    private GroupStatus[] GetStatus(HttpContext context)
    {
        GroupStatus[] groups = [.. gateway.Gateways.Select(group => group.GetStatus())];
        if (groups is [var only])
            Answers.SetPositionHeaders(context, only);
        return groups;
    }
}

internal sealed record HealthJson(string Status, long? FaultsTolerated = null);
