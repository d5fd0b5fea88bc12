using Coordinator.Api.Access;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.OpenApi.Operations;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Client.Partitions;
using Coordinator.Contracts;

namespace Coordinator.Api.Http.Resources;

/// <summary>
/// Serves the routes that list and describe partitioned services. A service consists of ordinary keys and locks, which
/// are read with the caller's permissions.
/// </summary>
internal sealed class PartitionEndpoints(ValidatingGateway gateway)
{
    /// <summary>The largest page of services. It is small because counting a service reads all of its locks.</summary>
    private const int MaxServices = 20;

    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", "/v1/partitions", PartitionOpenApiOperations.List, (context, target, _) => ListAsync(context, target)),
        new("GET", $"/v1/partitions/{HttpRoute.NameParameter}", PartitionOpenApiOperations.Get, HttpRoute.WithName(GetAsync)),
    ];

    private async Task ListAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        string prefix = fields.Text("prefix", ResourceName.PrefixProblem, ErrorCode.InvalidName);
        (string after, int limit) = ReadPage(fields, MaxServices);
        Reader reader = new(context, gateway, fields);
        if (await reader.FindServicesAsync(prefix) is not { } all)
            return;
        string[] names = [.. all.Where(name => string.CompareOrdinal(name, after) > 0).Order(StringComparer.Ordinal)];
        List<PartitionedServiceJson> services = [];
        foreach (string name in names.Take(limit))
        {
            if (await reader.DescribeAsync(name, mustExist: false) is not { } service)
                return;
            services.Add(PartitionedServiceJson.Of(service));
        }
        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.PartitionedServicePageJson, new(services, names.Length > limit));
    }

    private async Task GetAsync(HttpContext context, RequestTarget target, string name)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        (string after, int limit) = ReadPage(fields, Limits.PageItemsMax);
        string start = fields.Text("start", ResourceName.PrefixProblem, ErrorCode.InvalidName);
        bool isUnownedOnly = fields.Flag("unowned") ?? false, isFailingOnly = fields.Flag("failing") ?? false;
        if (await new Reader(context, gateway, fields).DescribeAsync(name, mustExist: true) is not { } service)
            return;
        PartitionNameComparer order = PartitionNameComparer.Instance;
        PartitionJson[] page =
        [
            .. service.Partitions.Where(one => order.Compare(one.Name, after) > 0 && order.Compare(one.Name, start) >= 0)
                .Where(one => (!isUnownedOnly || one.Owner is null) && (!isFailingOnly || one.IsFailing))
                .OrderBy(one => one.Name, order).Take(limit + 1).Select(PartitionJson.Of),
        ];
        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.PartitionedServiceJson,
            PartitionedServiceJson.Of(service) with { Partitions = page.Take(limit), More = page.Length > limit });
    }

    private static (string After, int Limit) ReadPage(RequestFields fields, int maxItems) => (
        fields.Text("after", ResourceName.PrefixProblem, ErrorCode.InvalidName),
        fields.PositiveNumber("limit", Limits.PageItemsMax) is > 0 and var limit ? (int)Math.Min(limit, maxItems) : maxItems);

    /// <summary>Runs the queries of one request. Each method returns null if it has written an error.</summary>
    private sealed class Reader(HttpContext context, ValidatingGateway gateway, RequestFields fields)
    {
        private Query? _first;

        public async Task<List<string>?> FindServicesAsync(string prefix)
        {
            List<string> keys = [];
            FindKeys find = new() { Prefix = prefix, Text = PartitionedServiceKeyNames.PlanSuffix, Limit = Limits.PageItemsMax };
            bool hasRead = await ReadAllAsync(new Query { FindKeys = find }, page =>
            {
                keys.AddRange(
                    page.Entries.Select(entry => entry.Key).Where(key => key.EndsWith(PartitionedServiceKeyNames.PlanSuffix, StringComparison.Ordinal)));
                find.AfterKey = page.LastName;
            });
            return hasRead
                ? [.. keys.Select(key => key[..^PartitionedServiceKeyNames.PlanSuffix.Length]).Where(name => name.StartsWith(prefix, StringComparison.Ordinal))]
                : null;
        }

        public async Task<Client.PartitionedServiceDescription?> DescribeAsync(string name, bool mustExist)
        {
            List<Client.ConfigEntry> keys = [];
            ListConfig listKeys = new() { Prefix = PartitionedServiceKeyNames.PrefixOf(name), Limit = Limits.PageItemsMax };
            bool hasRead = await ReadAllAsync(new Query { ListConfig = listKeys }, page =>
            {
                keys.AddRange(page.Entries.Select(entry => Client.ConfigEntry.Of(entry, page.Position)));
                listKeys.AfterKey = keys.LastOrDefault()?.Key ?? "";
            });
            if (!hasRead)
                return null;
            if (mustExist && keys.TrueForAll(entry => PartitionedServiceKeyNames.IsShared(name, entry.Key)))
            {
                await ProblemDetailsWriter.WriteAsync(
                    context, new RequestRejection(ErrorCode.KeyNotFound, $"The partitioned service \"{name}\" does not exist."));
                return null;
            }
            List<Client.HoldingDescription> locks = [];
            ListLocks listLocks = new() { Kind = HoldingKind.Lock, Prefix = listKeys.Prefix, Limit = Limits.PageItemsMax };
            hasRead = await ReadAllAsync(new Query { ListLocks = listLocks }, page =>
            {
                locks.AddRange(page.Locks.Select(Client.HoldingDescription.Of));
                listLocks.AfterName = locks.LastOrDefault()?.Name ?? "";
            });
            return hasRead ? Client.PartitionedServiceDescription.Of(name, keys, locks) : null;
        }

        /// <param name="take">Consumes a page, and moves the query on to the next page.</param>
        private async Task<bool> ReadAllAsync(Query query, Action<QueryResponse> take)
        {
            while (await ReadAsync(query.Clone()) is { } page)
            {
                take(page);
                if (!page.More)
                    return true;
            }
            return false;
        }

        /// <summary>Runs a query. Only the first query validates the request and counts toward the quota.</summary>
        private async Task<QueryResponse?> ReadAsync(Query query)
        {
            if (_first is null)
                return await HttpQueryExecutor.ExecuteAsync(context, gateway, _first = query, fields);
            (query.Serializable, query.SeenIndex) = (_first.Serializable, _first.SeenIndex);
            QueryResponse response = await ResponseAdmission.QueryAsync(context, gateway, fields.RequestedGroup, query, isCounted: false);
            if (response.Error == ErrorCode.Ok)
                return response;
            await ProblemDetailsWriter.WriteAsync(context, response.Error, response.Message, response.LeaderHint);
            return null;
        }
    }
}
