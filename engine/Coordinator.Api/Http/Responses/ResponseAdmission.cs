using Coordinator.Api.Access;
using Coordinator.Api.Rollouts;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;

namespace Coordinator.Api.Http.Responses;

/// <summary>Charges large results to the memory budget until their HTTP responses are complete.</summary>
/// <remarks>A request can run several queries, but only one at a time. It is charged for the largest result.</remarks>
internal static class ResponseAdmission
{
    /// <summary>A smaller response leaves the process at once, because it fits into the buffer of a socket.</summary>
    private const int SmallResultBytes = 16 * 1024;

    /// <summary>A result is in memory as objects, and as JSON in a buffer that grows by doubling.</summary>
    private const int JsonCopies = 3;

    /// <inheritdoc cref="ValidatingGateway.QueryAsync"/>
    public static Task<QueryResponse> QueryAsync(
        HttpContext context, ValidatingGateway gateway, int? requestedGroup, Query query, bool showsSecrets = true, bool isCounted = true)
    {
        Caller caller = ClientApiServiceResolver.CallerOf(context);
        return ReadAsync(
            context, isFirst => gateway.QueryAsync(requestedGroup, query, caller, context.RequestAborted, showsSecrets, isCounted && isFirst),
            // A single value is sent as it is.
            response => CostOf(response.CalculateSize(), copies: query.GetConfig is null ? JsonCopies : 1));
    }

    /// <summary>Returns the store for a response that has no pages, and that can therefore have any size.</summary>
    /// <remarks>Such responses run one at a time as soon as they exceed a page.</remarks>
    public static GatewayRolloutStore StoreForListing(HttpContext context, ValidatingGateway gateway, Caller caller)
    {
        // The users of a store can list several prefixes at once. A budget of one unit is a fair lock.
        ResponseMemoryBudget reads = new(1);
        bool runsAlone = false;
        return new(gateway, caller) { PageReader = ReadPageAsync };

        async Task<QueryResponse> ReadPageAsync(Query query, bool isCounted)
        {
            using ResponseMemoryBudget.Share read = reads.Open();
            await read.ReserveAsync(1, context.RequestAborted);
            if (!runsAlone)
            {
                if (await TryReadSinglePageAsync(query, isCounted) is { } page)
                    return page;

                await WaitToRunAloneAsync(context);
                (runsAlone, isCounted) = (true, false);
            }

            return await gateway.QueryAsync(null, query, caller, context.RequestAborted, isCounted: isCounted);
        }

        async Task<QueryResponse?> TryReadSinglePageAsync(Query query, bool isCounted)
        {
            QueryResponse first = await ReadAsync(
                context, isFirst => gateway.QueryAsync(null, query, caller, context.RequestAborted, isCounted: isCounted && isFirst),
                page => page.More ? 0 : CostOf(page.CalculateSize(), JsonCopies));
            return first.More ? null : first;
        }
    }

    /// <summary>Completes when the result of a command can be formatted.</summary>
    public static Task AdmitAsync(HttpContext context, CommandResponse response) => CostOf(response.CalculateSize(), JsonCopies) is > 0 and int bytes
        ? ShareOf(context).ReserveAsync(bytes, context.RequestAborted)
        : Task.CompletedTask;

    /// <summary>Discards a result that has no room, and reads it again when there is room.</summary>
    /// <param name="read">Receives whether this is the first attempt.</param>
    private static async Task<QueryResponse> ReadAsync(HttpContext context, Func<bool, Task<QueryResponse>> read, Func<QueryResponse, int> costOf)
    {
        for (bool isFirst = true; ; isFirst = false)
        {
            QueryResponse? response = await read(isFirst);
            int bytes = costOf(response);
            if (bytes == 0 || ShareOf(context).TryReserve(bytes))
                return response;

            // A waiting request must not keep its result alive.
            response = null;
            await ShareOf(context).ReserveAsync(ResponseMemoryBudget.WithHeadroom(bytes), context.RequestAborted);
        }
    }

    private static Task WaitToRunAloneAsync(HttpContext context)
    {
        // Other responses must not wait for the earlier pages of a waiting request.
        ShareOf(context).Dispose();

        ResponseMemoryBudget.Share turn = ClientApiServiceResolver.OptionsOf(context).Memory.HttpListings.Open();
        context.Response.RegisterForDispose(turn);
        return turn.ReserveAsync(1, context.RequestAborted);
    }

    private static int CostOf(int size, int copies) => size <= SmallResultBytes ? 0 : copies * size;

    private static ResponseMemoryBudget.Share ShareOf(HttpContext context)
    {
        if (context.Features.Get<ResponseMemoryBudget.Share>() is { } known)
            return known;

        ResponseMemoryBudget.Share share = ClientApiServiceResolver.OptionsOf(context).Memory.HttpResponses.Open();
        context.Features.Set(share);
        context.Response.RegisterForDispose(share);
        return share;
    }
}
