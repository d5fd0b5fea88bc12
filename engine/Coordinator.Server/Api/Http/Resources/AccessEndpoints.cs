using System.Text.Json.Nodes;
using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Http;

/// <summary>
/// Serves /v1/access (the access policy), /v1/access/me (the caller's identity) and /v1/access/quotas (quota usage).
/// </summary>
internal sealed class AccessEndpoints(ValidatingGateway gateway)
{
    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", "/v1/access", AccessOpenApiOperations.GetPolicy, (context, target, _) => GetAsync(context, target)),
        new("PUT", "/v1/access", AccessOpenApiOperations.PutPolicy, (context, target, _) => PutAsync(context, target)),
        new("GET", "/v1/access/me", AccessOpenApiOperations.GetCaller, (context, _, _) => DescribeCallerAsync(context)),
        new("GET", "/v1/access/quotas", AccessOpenApiOperations.ListQuotas, (context, target, _) => ListQuotasAsync(context, target, isOwn: false)),
        new("GET", "/v1/access/quotas/me", AccessOpenApiOperations.ListOwnQuotas, (context, target, _) => ListQuotasAsync(context, target, isOwn: true)),
    ];

    private async Task GetAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        fields.RequireGroup(0, "the access policy");
        Query query = new() { GetAccessPolicy = new GetAccessPolicy() };
        if (await HttpQueryExecutor.ExecuteAsync(context, gateway, query, fields) is { } response)
            await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.AccessPolicyJson, AccessPolicyJson.Of(response.AccessPolicy));
    }

    /// <summary>
    /// Writes the access policy to all Raft groups. The first group assigns the policy's version, and the other groups
    /// store the policy with that version.
    /// </summary>
    /// <remarks>
    /// A group may already have a later policy version because of a concurrent write or a restored backup. In that
    /// case, this method sends the policy to all groups again with a higher version, so that all groups store the same
    /// policy. The request is safe to retry.
    /// </remarks>
    private async Task PutAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = await JsonBodyParser.ReadAsync(context, HttpInterfaceOptions.MaxBodyBytes);
        // The expected version uses the same field name as the GET response, so that a caller can edit that response
        // and send it back.
        long? expected = fields.NonNegativeNumber("version");
        PutAccessPolicy put = new() { Policy = AccessPolicyJson.Read(fields) };
        if (expected is { } version)
            put.ExpectedVersion = version;
        if ((QueryStringParser.Read(target.Query).Validate() ?? fields.Validate()) is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return;
        }
        // Check that all groups support quotas. Skip the check for an invalid policy, so that the caller gets the
        // validation error instead.
        if (put.Policy.Quotas.Count > 0 && AccessRules.Check(put.Policy) is null && await FindQuotaRejectionAsync(context) is { } notYet)
        {
            await ProblemDetailsWriter.WriteAsync(context, notYet.Error, notYet.Message);
            return;
        }
        int group = 0, taken = 0;
        while (group < gateway.Groups)
        {
            // Once the first group has stored the policy, continue even if the caller disconnects. Only the first
            // command counts against the caller's request quota.
            CommandAnswer response = await gateway.ExecuteAsync(
                group, new Command { PutAccessPolicy = put.Clone() }, ClientApiServiceResolver.CallerOf(context),
                taken == 0 ? context.RequestAborted : CancellationToken.None, isCounted: taken == 0);
            if (response.Result.Error == ErrorCode.ConditionFailed && !put.HasExpectedVersion)
            {
                put.Policy.Version = response.Result.Version + 1;
                group = 0;
                continue;
            }
            if (response.Result.Error != ErrorCode.Ok)
            {
                await (taken == 0
                    ? ProblemDetailsWriter.WriteAsync(context, response.Result.Error, response.Message, response.LeaderHint)
                    : ProblemDetailsWriter.WriteAsync(context, ErrorCode.OutcomeUnknown, DescribePartialUpdate(taken, group, response)));
                return;
            }
            put.Policy.Version = response.Result.Version;
            put.ClearExpectedVersion();
            group++;
            taken = Math.Max(taken, group);
        }
        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.WriteResultJson, new(Version: put.Policy.Version));
    }

    private static string DescribePartialUpdate(int taken, int group, CommandAnswer rejection)
    {
        string who = taken == 1 ? "group 0 has it" : $"groups 0 to {taken - 1} have it";
        string why = rejection.Message.Length > 0 ? rejection.Message : ErrorText.Of(rejection.Result.Error);
        return $"The policy was not applied to all groups: {who}, but group {group} responded: {why} Send the policy again, "
            + $"without \"version\" or with the current version from GET /v1/access.";
    }

    /// <summary>
    /// Checks that every group's feature level supports quotas, and returns an error if any group's level is too low. A
    /// leader that runs an earlier server version would silently drop the policy's quotas. The required feature level
    /// guarantees that no member of the group runs such a version (safety rule 25).
    /// </summary>
    private async Task<ClusterAnswer?> FindQuotaRejectionAsync(HttpContext context)
    {
        for (int group = 0; group < gateway.Groups; group++)
        {
            ClusterAnswer response = await gateway.AdministerAsync(
                new ClusterRequest { Group = group, Describe = new DescribeGroup() }, ClientApiServiceResolver.CallerOf(context), context.RequestAborted);
            if (response.Error != ErrorCode.Ok)
                return response;
            if (response.Group.FeatureLevel is > 0 and < FeatureLevels.Quotas and var level)
            {
                return new ClusterAnswer
                {
                    Error = ErrorCode.MemberNotUpgraded,
                    Message = $"Quotas require feature level {FeatureLevels.Quotas}, but group {group} is at level {level}. "
                        + $"Upgrade all servers, then confirm the upgrade (POST /v1/confirm-upgrade with level {FeatureLevels.Quotas}).",
                };
            }
        }
        return null;
    }

    private async Task ListQuotasAsync(HttpContext context, RequestTarget target, bool isOwn)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        ListQuotas list = new() { Own = isOwn };
        if (!isOwn)
        {
            list.Limit = (int)fields.PositiveNumber("limit", Limits.PageItemsMax);
            if (fields.Text("after") is { } after)
                list.AfterIdentity = after;
        }
        if (await HttpQueryExecutor.ExecuteAsync(context, gateway, new Query { ListQuotas = list }, fields) is not { } response)
            return;
        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.QuotaPageJson, new(
            response.QuotasEnforced, response.Quotas.Select(use => QuotaJsonMapper.Of(use, gateway.WatchesOf)), response.More));
    }

    /// <summary>
    /// Responds with the caller's identity and permissions. The permissions are queried from the first Raft group and
    /// are omitted if that query fails.
    /// </summary>
    private async Task DescribeCallerAsync(HttpContext context)
    {
        Caller caller = ClientApiServiceResolver.CallerOf(context);
        Identity identity = caller.Identity;
        QueryAnswer rights = await gateway.QueryAsync(
            0, new Query { Serializable = true, CheckAccess = new CheckAccess() }, caller, context.RequestAborted);
        AccessPolicy? policy = rights.Error == ErrorCode.Ok ? rights.AccessPolicy : null;
        await HttpResponseWriter.WriteAsync(context, ResponseJsonContext.Default.CallerJson, new(
            identity.Name, identity.Groups, identity.Operator, policy?.Enabled,
            policy is { Enabled: true } ? policy.Roles.SelectMany(role => role.Grants).Select(PermissionGrantJson.Of) : null,
            caller.IsReadOnly ? true : null));
    }
}

internal sealed record QuotaPageJson(bool Enforced, IEnumerable<JsonObject> Quotas, bool More);

internal sealed record CallerJson(
    string Identity, IEnumerable<string> Groups, bool Operator, bool? Enabled, IEnumerable<PermissionGrantJson>? Grants, bool? ReadOnly);
