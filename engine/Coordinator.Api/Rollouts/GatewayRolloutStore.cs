using Coordinator.Api.Access;
using Coordinator.Client;
using Coordinator.Client.Errors;
using Coordinator.Contracts;
using Coordinator.Settings.Changes;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Api.Rollouts;

/// <summary>Reads and writes settings rollouts through the gateway, with the permissions of the given caller.</summary>
internal sealed class GatewayRolloutStore(ValidatingGateway gateway, Caller caller) : ISettingsStore
{
    private readonly List<string> _warnings = [];
    private bool _hasCharged;

    /// <summary>Whether the first request is charged to the caller's rate limit. The later ones never are.</summary>
    public bool IsCounted { get; init; } = true;

    /// <summary>Reads the pages of listings instead of the gateway. It receives whether a read is charged.</summary>
    public Func<Query, bool, Task<QueryResponse>>? PageReader { get; init; }

    /// <summary>The server's warnings about the commands of <see cref="WriteAsync"/>.</summary>
    public IEnumerable<string> Warnings => _warnings.Where(warning => warning.Length > 0).Distinct();

    public string Name => caller.Identity.Name.Length > 0 ? caller.Identity.Name : caller.Address;

    public Task<int> CountGroupsAsync(CancellationToken cancellationToken) => Task.FromResult(gateway.Groups);

    public Task<ConfigEntry?> GetAsync(string key, CancellationToken cancellationToken) => GetAtAsync(key, revision: 0, cancellationToken);

    public async Task<ConfigEntry?> GetAtAsync(string key, long revision, CancellationToken cancellationToken)
    {
        Query query = new() { GetConfig = new GetConfig { Key = key, Revision = revision } };
        QueryResponse response = await gateway.QueryAsync(null, query, caller, cancellationToken, isCounted: TakeCharge());
        return response.Error == ErrorCode.KeyNotFound ? null : ConfigEntry.Of(Checked(response).Entries[0], response.Position);
    }

    public async Task<IReadOnlyList<ConfigEntry>> ListAsync(string prefix, CancellationToken cancellationToken) =>
        (await SnapshotAsync(prefix, revision: 0, cancellationToken)).Entries;

    public async Task<IReadOnlyList<ConfigEntry>> ListVisibleAsync(string prefix, CancellationToken cancellationToken) =>
        (await SnapshotAsync(prefix, revision: 0, cancellationToken, marksWithheld: true)).Entries;

    /// <summary>Reads the retained values at a revision, or the current values if the revision is 0.</summary>
    public async Task<ConfigSnapshot> SnapshotAsync(string prefix, long revision, CancellationToken cancellationToken, bool marksWithheld = false)
    {
        List<ConfigEntry> entries = [];
        ListConfig list = new() { Prefix = prefix, Limit = Limits.PageItemsMax, Revision = revision, History = revision != 0, SkipLost = revision != 0 };
        QueryResponse page;
        do
        {
            Query query = new() { ListConfig = list.Clone(), MarksWithheld = marksWithheld };
            page = Checked(await ReadPageAsync(query, cancellationToken));
            entries.AddRange(page.Entries.Select(entry => ConfigEntry.Of(entry, page.Position)));
            if (list.Revision == 0)
                list.Revision = page.Position?.Revision ?? 0;
            if (page.Entries.Count > 0)
                list.AfterKey = page.Entries[^1].Key;
        }
        while (page.More && page.Entries.Count > 0);
        return new ConfigSnapshot(list.Revision, entries) { Lost = page.Lost };
    }

    public async Task<long?> ExecuteAsync(
        IReadOnlyList<Check> checks, IReadOnlyList<Step> steps, CancellationToken cancellationToken, RolloutCheck? validation = null)
    {
        Transaction transaction = new() { Compares = { checks.Select(check => check.Compare) }, Then = { steps.Select(step => step.Operation) } };
        CommandResponse response = await gateway.ExecuteAsync(
            null, new Command { Transaction = transaction, ValidationBasis = validation?.Basis }, caller, cancellationToken, TakeCharge());
        validation?.AddWarning(response.ValidationWarning);
        validation?.AddWarning(response.SecretWarning);
        validation?.AddWarning(response.FlagWarning);
        return response.Result.Error != ErrorCode.Ok
            ? throw CoordinatorExceptionFactory.Of(response.Result.Error, response.Message, quota: response.Result.Quota)
            : response.Result.Outcome == Outcome.DoneElse ? null
            : response.Result.Revision;
    }

    public Task<ConfigSnapshot> ReadRetainedAsync(string prefix, long? revision, CancellationToken cancellationToken) =>
        SnapshotAsync(prefix, revision ?? 0, cancellationToken);

    public async Task<CommandResponse> WriteAsync(Command command, CancellationToken cancellationToken)
    {
        CommandResponse response = await gateway.ExecuteAsync(null, command, caller, cancellationToken, TakeCharge());
        _warnings.AddRange([response.SecretWarning, response.FlagWarning]);
        return response.Result.Error == ErrorCode.Ok
            ? response
            : throw CoordinatorExceptionFactory.Of(response.Result.Error, response.Message, quota: response.Result.Quota);
    }

    public async Task<InstanceReports> FindInstancesAsync(FindInstances find, CancellationToken cancellationToken)
    {
        if (GroupOfName.OfPrefix(find.Prefix, gateway.Groups) is { } one)
            return await FindInstancesAsync(one, find, cancellationToken);
        InstanceReports all = new();
        for (int group = 0; group < gateway.Groups; group++)
            all.Summaries.AddRange((await FindInstancesAsync(group, find, cancellationToken)).Summaries);
        return all;
    }

    private async Task<InstanceReports> FindInstancesAsync(int group, FindInstances find, CancellationToken cancellationToken) =>
        CoordinatorConfiguration.ReportsOf(
            await gateway.AdministerAsync(new ClusterRequest { Group = group, FindInstances = find }, caller, cancellationToken, TakeCharge()));

    private Task<QueryResponse> ReadPageAsync(Query query, CancellationToken cancellationToken) => PageReader is { } read
        ? read(query, TakeCharge())
        : gateway.QueryAsync(null, query, caller, cancellationToken, isCounted: TakeCharge());

    /// <summary>Returns whether to charge the next request. A store serves one action of its caller.</summary>
    private bool TakeCharge() => IsCounted && !Interlocked.Exchange(ref _hasCharged, true);

    private static QueryResponse Checked(QueryResponse response) =>
        response.Error == ErrorCode.Ok ? response : throw CoordinatorExceptionFactory.Of(response.Error, response.Message, response.CompactedRevision);
}
