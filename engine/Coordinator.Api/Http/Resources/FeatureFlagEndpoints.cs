using Coordinator.Api.Access;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.OpenApi;
using Coordinator.Api.Http.OpenApi.Operations;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Api.Rollouts;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Flags;
using Coordinator.Settings.Values;
using Coordinator.Silo.Http;

namespace Coordinator.Api.Http.Resources;

/// <summary>Serves /v1/flags, which lists and switches feature flags with the permissions of the caller.</summary>
internal sealed class FeatureFlagEndpoints(ValidatingGateway gateway, HttpInterfaceOptions options)
{
    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", "/v1/flags", ConfigOpenApiOperations.ListFlags, (context, target, _) => ListAsync(context, target)),
        new("POST", "/v1/flags/switch", ConfigOpenApiOperations.SwitchFlag, (context, target, _) => SwitchAsync(context, target)),
    ];

    private async Task ListAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        string prefix = PrefixIn(fields);
        await RolloutEndpoints.RespondAsync(context, fields, ResponseJsonContext.Default.FeatureFlagListJson, async () =>
        {
            // A flag can share a key with a secret. The response has only the IDs and states of the flags.
            GatewayRolloutStore store = ResponseAdmission.StoreForListing(context, gateway, ClientApiServiceResolver.CallerOf(context).WithSecrets());
            FeatureFlagInventory flags = await FeatureFlagInventory.ReadAsync(store, prefix, isOffline: false, context.RequestAborted);
            return FeatureFlagListJson.Of(flags);
        });
    }

    private async Task SwitchAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = await JsonBodyParser.ReadAsync(context, options.JsonBytesMax);
        string prefix = PrefixIn(fields);
        string id = fields.Text("id", FeatureFlagSwitcher.IdProblem, ErrorCode.InvalidRequest);
        bool? isOn = fields.Choice("state", "off", "on", "reset") switch { "off" => false, "on" => true, _ => null };
        if (QueryStringParser.Read(target.Query).Validate() is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return;
        }

        await RolloutEndpoints.RespondAsync(context, fields, ResponseJsonContext.Default.FeatureFlagSwitchJson, async () =>
        {
            FeatureFlagSwitcher switcher = new(StoreFor(context), ClientApiServiceResolver.TimeOf(context), isOffline: false);
            return FeatureFlagSwitchJson.Of(await switcher.SwitchAsync(prefix, id, isOn, context.RequestAborted));
        });
    }

    // As in AddCoordinator, the final separator is optional.
    private static string PrefixIn(RequestFields fields) =>
        fields.Text("prefix", ResourceName.PrefixProblem, ErrorCode.InvalidName) is var prefix && SettingPath.IsPrefix(prefix) ? prefix : $"{prefix}/";

    private GatewayRolloutStore StoreFor(HttpContext context) => new(gateway, ClientApiServiceResolver.CallerOf(context));
}

[OpenApiSchemaName("FlagList")]
internal sealed record FeatureFlagListJson(IEnumerable<FeatureFlagJson> Flags, string? Warning)
{
    public static FeatureFlagListJson Of(FeatureFlagInventory inventory)
    {
        (IReadOnlyList<FeatureFlagListItem> flags, string? warning) = FeatureFlagListItem.ListOf(inventory);
        return new([.. flags.Select(flag => new FeatureFlagJson(flag.Id, flag.Override, flag.Instances.Select(FeatureFlagStateJson.Of)))], warning);
    }
}

[OpenApiSchemaName("Flag")]
internal sealed record FeatureFlagJson(string Id, string? Override, IEnumerable<FeatureFlagStateJson> States);

[OpenApiSchemaName("FlagState")]
internal sealed record FeatureFlagStateJson(string State, string? Source, int Count, IEnumerable<string> Names)
{
    public static FeatureFlagStateJson Of(FeatureFlagInstances same) =>
        new(same.State, same.Source.Length > 0 ? same.Source : null, same.Instances.Count, same.Instances.Names);
}

[OpenApiSchemaName("FlagSwitch")]
internal sealed record FeatureFlagSwitchJson(
    string Id, bool Verified, IEnumerable<FeatureFlagStateJson> States, string? Summary, string? Conflict, string? Warning)
{
    public static FeatureFlagSwitchJson Of(FeatureFlagSwitchResult result) => new(
        result.Id, result.IsVerified, result.Instances.Select(FeatureFlagStateJson.Of), result.Summary is { Length: > 0 } summary ? summary : null,
        result.Conflict, result.Unverified);
}
