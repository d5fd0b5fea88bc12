using System.Diagnostics;
using Coordinator.Api.Access;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.OpenApi.Operations;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Contracts;

namespace Coordinator.Api.Http.Resources;

/// <summary>
/// Serves the endpoints that search for names containing a given text. /v1/holdings searches locks, semaphores,
/// elections and leases, and /v1/keys searches configuration keys. Each request has a time limit and returns a cursor
/// from which the search can continue.
/// </summary>
internal sealed class SearchEndpoints(ValidatingGateway gateway)
{
    /// <summary>The time after which a search returns its partial results and a cursor to continue from.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(200);

    /// <summary>The size of the largest value that /v1/keys returns. A larger value is reported by its size.</summary>
    private const int MaxValueBytes = 512;

    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", "/v1/holdings", LockOpenApiOperations.Search, (context, target, _) => FindGrantsAsync(context, target)),
        new("GET", "/v1/keys", ConfigOpenApiOperations.Search, (context, target, _) => FindKeysAsync(context, target)),
    ];

    private async Task FindGrantsAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        FindGrants find = new()
        {
            Prefix = fields.Text("prefix", ResourceName.PrefixProblem, ErrorCode.InvalidName),
            Text = fields.Text("text", ResourceName.LabelProblem, ErrorCode.InvalidRequest),
            WaitedFor = fields.Flag("waited") ?? false,
            SkipPartitions = fields.Flag("partitions") == false,
        };
        if (fields.Kind() is { } kind)
            find.Kind = kind;
        await SearchAsync(context, fields, find.Prefix, (from, limit) =>
        {
            (find.AfterName, find.AfterKind, find.Limit) = (from.Name, from.Kind, limit);
            return new Query { FindGrants = find };
        }, response => response.Locks.Count, responses => new(Holdings: responses.SelectMany(
            response => response.Locks, (response, info) => LockStateJson.Of(gateway.SessionsOf(response.Position), info, withKind: true))));
    }

    private async Task FindKeysAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        FindKeys find = new()
        {
            Prefix = fields.Text("prefix", ResourceName.PrefixProblem, ErrorCode.InvalidName),
            Text = fields.Text("text", ResourceName.LabelProblem, ErrorCode.InvalidRequest),
            Folders = fields.Flag("folders") ?? false,
            MaxValueBytes = fields.Flag("values") is true ? MaxValueBytes : 0,
        };
        await SearchAsync(context, fields, find.Prefix, (from, limit) =>
        {
            (find.AfterKey, find.Limit) = (from.Name, limit);
            return new Query { FindKeys = find, MarksWithheld = true };
        }, response => response.Entries.Count, responses => new(Keys: responses.SelectMany(
            response => response.Entries, (response, entry) => ToJson(gateway.SessionsOf(response.Position), entry))));
    }

    // An entry has no size if the request did not ask for values, or if the leader runs a version that returns none.
    private ConfigEntryJson ToJson(SessionIdFormat sessions, ConfigEntry entry) => new(
        sessions, entry, WithValue: entry is { HasValueBytes: true, ValueBytes: <= MaxValueBytes },
        IsHidden: entry.HasValueBytes && IsMasked(entry), IsFolder: entry.Version == 0);

    // A rollout's record can contain secret values, even if no encryption key is configured.
    private bool IsMasked(ConfigEntry entry) =>
        gateway.Secrets.IsSecret(entry) || gateway.Secrets.DefinesSecret(entry.Key, entry.Value.Span) || RolloutNames.IsRollout(entry.Key);

    /// <summary>
    /// Searches the Raft groups in order until the page of results is full or the time limit is reached. If the request
    /// identifies a single group, only that group is searched.
    /// </summary>
    private async Task SearchAsync(
        HttpContext context, RequestFields fields, string prefix, Func<SearchCursor, int, Query> request,
        Func<QueryResponse, int> count, Func<List<QueryResponse>, SearchPageJson> toJson)
    {
        int left = (int)fields.PositiveNumber("limit", Limits.PageItemsMax);
        left = left == 0 ? Limits.PageItemsMax : left;
        bool isSerializable = fields.Choice("consistency", "linearizable", "serializable") == "serializable";
        long seenIndex = HttpQueryExecutor.SeenIndex(context, fields);
        SearchCursor from = SearchCursor.Read(fields, gateway.Groups);
        fields.ReadGroup(gateway.Groups);
        if (fields.Validate() is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return;
        }

        // The first segment of a name determines its Raft group. If the prefix contains that whole segment, only one
        // group has to be searched.
        int? only = fields.RequestedGroup ?? GroupOfName.OfPrefix(prefix, gateway.Groups);
        SearchCursor? next = only is { } one && from.Group != one ? new SearchCursor(one, default, "") : from;
        List<QueryResponse> responses = [];
        long began = Stopwatch.GetTimestamp();
        do
        {
            Query query = request(next.Value, left);
            (query.Serializable, query.SeenIndex) = (isSerializable, seenIndex);
            QueryResponse response = await ResponseAdmission.QueryAsync(context, gateway, next.Value.Group, query, showsSecrets: false);
            if (responses.Count == 0 && only is not null)
                HttpResponseWriter.SetPositionHeaders(context, response.Position);
            if (response.Error != ErrorCode.Ok)
            {
                await ProblemDetailsWriter.WriteAsync(context, response.Error, response.Message, response.LeaderHint);
                return;
            }
            responses.Add(response);
            left -= count(response);
            next = response.More ? new SearchCursor(next.Value.Group, response.LastKind, response.LastName)
                : only is null && next.Value.Group + 1 < gateway.Groups ? new SearchCursor(next.Value.Group + 1, default, "")
                : null;
        }
        while (next is not null && left > 0 && Stopwatch.GetElapsedTime(began) < WaitTimeout);

        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.SearchPageJson,
            toJson(responses) with { More = next is not null, Next = next?.ToString() });
    }
}

internal sealed record SearchPageJson(
    IEnumerable<LockStateJson>? Holdings = null, IEnumerable<ConfigEntryJson>? Keys = null, bool More = false, string? Next = null);
