using System.Globalization;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Coordinator.Api.Access;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.OpenApi;
using Coordinator.Api.Http.OpenApi.Operations;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Api.Rollouts;
using Coordinator.Client;
using Coordinator.Client.Errors;
using Coordinator.Client.Secrets;
using Coordinator.Contracts;
using Coordinator.Settings.Rollouts;
using Coordinator.Silo.Http;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Api.Http.Resources;

/// <summary>
/// Serves /v1/releases, which manages rollouts of changed settings, and /v1/instances, which lists the application
/// instances that use the settings.
/// </summary>
internal sealed class RolloutEndpoints(ValidatingGateway gateway, HttpInterfaceOptions options)
{
    public const string Path = "/v1/releases";

    public static readonly TimeSpan MinCheck = TimeSpan.FromSeconds(1);
    public static readonly TimeSpan MaxCheck = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan CheckByDefault = TimeSpan.FromSeconds(20);

    public IReadOnlyList<HttpRoute> Routes =>
    [
        new("GET", Path, ConfigOpenApiOperations.ListRollouts, (context, target, _) => ListAsync(context, target)),
        new("POST", Path, ConfigOpenApiOperations.StartRollout, (context, target, _) => RollOutAsync(context, target)),
        new("POST", $"{Path}/publish", ConfigOpenApiOperations.PublishRollout, (context, target, _) => PublishAsync(context, target)),
        new("POST", $"{Path}/drop", ConfigOpenApiOperations.DropRollout, (context, target, _) => DropAsync(context, target)),
        new("GET", "/v1/instances", ConfigOpenApiOperations.ListInstances, (context, target, _) => FindInstancesAsync(context, target)),
    ];

    private async Task ListAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        string prefix = PrefixIn(fields);
        bool withValues = fields.Flag("values") ?? false;
        GatewayRolloutStore store = ResponseAdmission.StoreForListing(context, gateway, ClientApiServiceResolver.CallerOf(context));
        RolloutWorkflow flow = new(store, ClientApiServiceResolver.TimeOf(context));
        await RespondAsync(context, fields, ResponseJsonContext.Default.RolloutListJson, async () =>
            new((await flow.ListAsync(prefix, context.RequestAborted))
                .Select(rollout => ToJson(rollout) with { Changes = withValues ? ChangesOf(rollout) : null })));
    }

    private async Task RollOutAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = await JsonBodyParser.ReadAsync(context, HttpInterfaceOptions.MaxBodyBytes, shape: JsonBodyShape.Rollout);
        string prefix = PrefixIn(fields);
        string first = fields.Text("first", ResourceName.LabelProblem, ErrorCode.InvalidRequest);
        TimeSpan? timeout = CheckTimeoutIn(fields);
        List<ConfigOperation> changes = TransactionJsonReader.ReadOperations(fields, "changes");
        if (changes.Find(change => change is not ({ Put.BindSession: false } or { Delete: not null })) is not null)
            fields.Reject(ErrorCode.InvalidRequest, "Each change must be a \"put\" or \"delete\" operation, and a \"put\" cannot be bound to a session.");
        foreach (string key in changes.Select(KeyOf))
        {
            if (ResourceName.Problem(key) is { } problem)
                fields.Reject(ErrorCode.InvalidName, $"\"{key}\": {problem}");
            else if (!key.StartsWith(prefix, StringComparison.Ordinal))
                fields.Reject(ErrorCode.InvalidName, $"\"{key}\" does not begin with \"{prefix}\".");
        }
        if (changes.Select(KeyOf).Distinct().Count() != changes.Count)
            fields.Reject(ErrorCode.DuplicateKey, "\"changes\" contains the same key more than once.");
        await RespondAsync(context, target, fields, async () =>
        {
            GatewayRolloutStore store = new(gateway, ClientApiServiceResolver.CallerOf(context));
            Dictionary<string, ConfigEntry> present = await RolloutSettingsReader.ReadAsync(store, prefix, [.. changes.Select(KeyOf)], context.RequestAborted);
            List<RolloutSettingChange> stored = changes.ConvertAll(change => RolloutSettingChange.Of(
                KeyOf(change), present.GetValueOrDefault(KeyOf(change)),
                change.Put is { } put ? RolloutSettingValue.Of(put.ContentType, put.Value.Span) : null));
            StoredRollout rollout = await new RolloutWorkflow(store, ClientApiServiceResolver.TimeOf(context))
                .BeginAsync(prefix, stored, first.Length > 0 ? first : null, timeout, context.RequestAborted);
            return ToJson(rollout);
        });
    }

    private async Task PublishAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = await JsonBodyParser.ReadAsync(context, options.JsonBytesMax);
        string prefix = PrefixIn(fields);
        string? id = fields.Text("id");
        TimeSpan? timeout = CheckTimeoutIn(fields);
        bool ignoresCanaries = fields.Flag("ignoreCanaries") ?? false;
        await RespondAsync(context, target, fields, async () =>
            ToJson(await FlowFor(context).PublishAsync(prefix, id, timeout, context.RequestAborted, ignoresCanaries)));
    }

    private async Task DropAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = await JsonBodyParser.ReadAsync(context, options.JsonBytesMax);
        string prefix = PrefixIn(fields);
        string? id = fields.Text("id");
        await RespondAsync(context, target, fields, async () =>
        {
            GatewayRolloutStore store = new(gateway, ClientApiServiceResolver.CallerOf(context));
            if (id is null)
                await EmptyRolloutRecorder.ThrowIfLatestAsync(store, prefix, context.RequestAborted);

            RolloutWorkflow flow = new(store, ClientApiServiceResolver.TimeOf(context));
            RolloutCheck? check = await flow.CheckDropAsync(prefix, id, context.RequestAborted);
            (StoredRollout rollout, IReadOnlyList<string> kept) = await flow.DropAsync(prefix, id, reason: null, isPublishedToo: true, context.RequestAborted);
            return ToJson(rollout with { Check = check }, kept);
        });
    }

    private async Task FindInstancesAsync(HttpContext context, RequestTarget target)
    {
        RequestFields fields = QueryStringParser.Read(target.Query);
        string prefix = PrefixIn(fields);
        await RespondAsync(context, fields, ResponseJsonContext.Default.InstanceListJson, async () =>
        {
            InstanceReports reports = await new GatewayRolloutStore(gateway, ClientApiServiceResolver.CallerOf(context))
                .FindInstancesAsync(new FindInstances { Prefix = prefix }, context.RequestAborted);
            return new(reports.Summaries.Select(ToJson));
        });
    }

    private static string PrefixIn(RequestFields fields) => fields.Text("prefix", ResourceName.PrefixProblem, ErrorCode.InvalidName);

    /// <summary>Returns the time that instances have to validate the change, or null to skip validation.</summary>
    private static TimeSpan? CheckTimeoutIn(RequestFields fields)
    {
        bool isUnchecked = fields.Flag("unchecked") ?? false;
        TimeSpan timeout = fields.Microseconds("checkSeconds", ErrorCode.InvalidRequest, MinCheck, MaxCheck) is { } time
            ? TimeSpan.FromMicroseconds(time)
            : CheckByDefault;
        return isUnchecked ? null : timeout;
    }

    private static string KeyOf(ConfigOperation change) => change.Put?.Key ?? change.Delete?.Key ?? "";

    private RolloutWorkflow FlowFor(HttpContext context) =>
        new(new GatewayRolloutStore(gateway, ClientApiServiceResolver.CallerOf(context)), ClientApiServiceResolver.TimeOf(context));

    /// <summary>Handles a request whose fields are in the body. The query string must be empty.</summary>
    private static Task RespondAsync(HttpContext context, RequestTarget target, RequestFields fields, Func<Task<RolloutJson>> request) =>
        QueryStringParser.Read(target.Query).Validate() is { } rejection
            ? ProblemDetailsWriter.WriteAsync(context, rejection)
            : RespondAsync(context, fields, ResponseJsonContext.Default.RolloutJson, request);

    /// <summary>Validates the fields, and responds with the result or the error of a request.</summary>
    public static async Task RespondAsync<T>(HttpContext context, RequestFields fields, JsonTypeInfo<T> type, Func<Task<T>> request)
    {
        if (fields.Validate() is { } rejection)
        {
            await ProblemDetailsWriter.WriteAsync(context, rejection);
            return;
        }
        T response;
        try
        {
            response = await request();
        }
        catch (CoordinatorException e)
        {
            await ProblemDetailsWriter.WriteAsync(context, e.Code, CoordinatorExceptionFactory.DetailOf(e));
            return;
        }
        await HttpResponseWriter.WriteAsync(context, type, response);
    }

    private static RolloutJson ToJson(StoredRollout rollout, IReadOnlyList<string>? kept = null) => new(
        rollout.Id, rollout.Prefix, rollout.State.ToString().ToLowerInvariant(), rollout.First, rollout.By,
        rollout.At.UtcDateTime.ToString("O", CultureInfo.InvariantCulture), rollout.Reason, rollout.Keys, kept, rollout.Check,
        Superseded: rollout.Superseded);

    /// <summary>Returns the changes of a rollout, or null if it was dropped and therefore has no values.</summary>
    private IEnumerable<RolloutChangeJson>? ChangesOf(StoredRollout rollout) => rollout.State == RolloutState.Dropped
        ? null
        : rollout.Changes
            .Select(change => gateway.Secrets.DefinesSecret(change)
                ? ToJson(new SecretSettingChange(change.Key, IsNew: change.Revision == 0, IsDeletion: change.After is null))
                : new RolloutChangeJson(
                    change.Key, KindOf(change.Before is null, change.After is null), change.Before?.Text, Base64Of(change.Before),
                    change.After?.Text, Base64Of(change.After),
                    Sensitive: SecretSettingDetector.IsMasked(change.Key, change.Before?.Text, gateway.Secrets.HasSecretValue(change))
                        || SecretSettingDetector.Holds(change.Key, change.After?.Text) ? true : null))
            .Concat(rollout.Secrets?.Select(ToJson) ?? []);

    private static RolloutChangeJson ToJson(SecretSettingChange secret) => new(secret.Key, KindOf(secret.IsNew, secret.IsDeletion), Secret: true);

    private static string KindOf(bool isNew, bool isDeletion) => isDeletion ? "delete" : isNew ? "add" : "update";

    private static string? Base64Of(RolloutSettingValue? value) => value?.Bytes is { } bytes ? Convert.ToBase64String(bytes) : null;

    private static InstanceSettingsReportJson ToJson(InstanceSummary same) => new(
        same.Count, same.Names, same.Prefix, same.Labels, same.Revision,
        same.Releases.Select(rollout => new InstanceRolloutJson(rollout.Id, rollout.OnTrial, JsonValueFormatter.OmitEmpty(rollout.Problem))),
        same.InvalidOptions.Count > 0 ? same.InvalidOptions : null, same.RejectedKeys.Count > 0 ? same.RejectedKeys : null);
}

[OpenApiSchemaName("ReleaseList")]
internal sealed record RolloutListJson(IEnumerable<RolloutJson> Releases);

[OpenApiSchemaName("Release")]
internal sealed record RolloutJson(
    string Id, string Prefix, string State, string? First, [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? By, string At,
    string? Reason, IEnumerable<string> Keys, IEnumerable<string>? Kept, RolloutCheck? Check, IEnumerable<RolloutChangeJson>? Changes = null,
    IEnumerable<string>? Superseded = null);

[OpenApiSchemaName("ReleaseChange")]
internal sealed record RolloutChangeJson(
    string Key, string Kind, string? Before = null, string? BeforeBase64 = null, string? After = null, string? AfterBase64 = null, bool? Secret = null,
    bool? Sensitive = null);

internal sealed record InstanceListJson(IEnumerable<InstanceSettingsReportJson> Instances);

[OpenApiSchemaName("Instance")]
internal sealed record InstanceSettingsReportJson(
    int Count, IEnumerable<string> Names, string Prefix, IEnumerable<string> Labels, long Revision, IEnumerable<InstanceRolloutJson> Releases,
    IEnumerable<string>? InvalidOptions, IEnumerable<string>? RejectedKeys);

[OpenApiSchemaName("InstanceRelease")]
internal sealed record InstanceRolloutJson(string Id, bool OnTrial, string? Problem);
