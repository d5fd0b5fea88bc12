using System.Globalization;
using System.Reflection;
using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Silo.Http;

namespace Coordinator.Tests.Architecture;

/// <summary>Checks that docs/limits.md matches the limits in the code.</summary>
public sealed class LimitsPageTests
{
    private static readonly string[] Page = File.ReadAllLines(Path.Combine(RepositoryRoot.Path, "docs/limits.md"));

    private static readonly StateSettings State = StateSettings.Default;

    /// <summary>
    /// For each limit, the text that its table row starts with and the value that the row must contain.
    /// </summary>
    private static readonly Dictionary<string, (string Row, string Limit)> Rows = new()
    {
        [nameof(Limits.NameBytesMax)] = ("a name or a key", Bytes(Limits.NameBytesMax)),
        [nameof(Limits.LabelBytesMax)] = ("a label", Bytes(Limits.LabelBytesMax)),
        [nameof(Limits.ValueBytesMax)] = ("a value", Bytes(Limits.ValueBytesMax)),
        [nameof(Limits.RequestBytesMax)] = ("a request", Bytes(Limits.RequestBytesMax)),
        [nameof(Limits.TransactionOperationsMax)] = ("checks and steps", Number(Limits.TransactionOperationsMax)),
        [nameof(Limits.TransactionAnswerBytesMax)] = ("values that a transaction reads", Bytes(Limits.TransactionAnswerBytesMax)),
        [nameof(Limits.ResourcesPerRequestMax)] = ("locks and semaphores that are taken together", Number(Limits.ResourcesPerRequestMax)),
        [nameof(Limits.PermitsMax)] = ("permits of a semaphore", Number(Limits.PermitsMax)),
        [nameof(Limits.PageItemsMax)] = ("items on a page", Number(Limits.PageItemsMax)),
        [nameof(Limits.TtlMin)] = ("time to live", Time(Limits.TtlMin)),
        [nameof(Limits.TtlMax)] = ("time to live", Time(Limits.TtlMax)),
        [nameof(Limits.WaitMax)] = ("a wait", Time(Limits.WaitMax)),
        [nameof(Limits.HoldMax)] = ("`MaxHold`", Time(Limits.HoldMax)),
        [nameof(Limits.LockDelayMax)] = ("`LockDelay`", Time(Limits.LockDelayMax)),
        [nameof(Limits.GroupsMax)] = ("groups |", Number(Limits.GroupsMax)),
        [nameof(Limits.PeersPerGroupMax)] = ("peers of a group", Number(Limits.PeersPerGroupMax)),

        [nameof(StateSettings.SessionsMax)] = ("sessions |", Number(State.SessionsMax)),
        [nameof(StateSettings.LeasesMax)] = ("leases |", Number(State.LeasesMax)),
        [nameof(StateSettings.HoldingsPerSession)] = ("what one session holds", Number(State.HoldingsPerSession)),
        [nameof(StateSettings.WaitersPerResource)] = ("waiters for one name", Number(State.WaitersPerResource)),
        [nameof(StateSettings.ReentriesPerHolding)] = ("entries of one session", Number(State.ReentriesPerHolding)),
        [nameof(StateSettings.OpenRequestsPerSession)] = ("requests of one session", Number(State.OpenRequestsPerSession)),
        [nameof(StateSettings.KeysPerSession)] = ("keys that end with one session", Number(State.KeysPerSession)),
        [nameof(StateSettings.KeysPerRevision)] = ("keys that one request changes", Number(State.KeysPerRevision)),
        [nameof(StateSettings.HistoryRevisions)] = ("revisions that are kept", Number(State.HistoryRevisions)),
        [nameof(StateSettings.HistoryAgeUs)] = ("age of a revision", Time(TimeSpan.FromMicroseconds(State.HistoryAgeUs))),
        [nameof(StateSettings.HistoryBytes)] = ("keys and replaced values", Bytes(State.HistoryBytes)),
        [nameof(StateSettings.ForcedReleasesKept)] = ("forced releases", Number(State.ForcedReleasesKept)),

        [nameof(AccessRules.RolesMax)] = ("roles of a policy", Number(AccessRules.RolesMax)),
        [nameof(AccessRules.GrantsMax)] = ("grants of all roles", Number(AccessRules.GrantsMax)),
        [nameof(AccessRules.BoundMax)] = ("identities and groups that all bindings name", Number(AccessRules.BoundMax)),
        [nameof(AccessRules.GroupsMax) + " of an identity"] = ("groups of one identity", Number(AccessRules.GroupsMax)),
        [nameof(AccessRules.AuditKeptMax)] = ("records of the audit log", Number(AccessRules.AuditKeptMax)),
        [nameof(QuotaRules.QuotasMax)] = ("quotas |", Number(QuotaRules.QuotasMax)),
        [nameof(AccessTokenTable.MaxTokens)] = ("access tokens", Number(AccessTokenTable.MaxTokens)),

        [nameof(HoldingTable.MaxKeptOut)] = ("names kept from everybody", Number(HoldingTable.MaxKeptOut)),
        [nameof(ReplicaOptions.ConfigurationLimit)] = ("keys and values", Bytes(ReplicaOptions.ConfigurationLimit)),
        [nameof(ReplicaOptions.StateBytesMax)] = ("all of that with sessions", Bytes(new ReplicaOptions().StateBytesMax)),

        [nameof(HttpInterfaceOptions.ConnectionsMax)] = ("connections to one server", Number(new HttpInterfaceOptions().ConnectionsMax)),
        [nameof(HttpInterfaceOptions.StreamsMax)] = ("watches and event streams", Number(new HttpInterfaceOptions().StreamsMax)),
        [nameof(HttpInterfaceOptions.OpenRequestsPerConnectionMax)] =
            ("requests of one connection", Number(new HttpInterfaceOptions().OpenRequestsPerConnectionMax)),
    };

    /// <summary>
    /// Internal limits that need no documentation because users never encounter them. They control how results and
    /// network messages are split into parts.
    /// </summary>
    private static readonly string[] Inner =
        [nameof(Limits.PageBytesMax), nameof(Limits.ProtocolVersion), nameof(Limits.MessageBytesMax), nameof(Limits.FragmentBytesMax)];

    [Fact]
    public void Each_limit_is_documented_with_its_current_value() => Assert.All(Rows, limit =>
    {
        string row = Assert.Single(Page, line => line.StartsWith($"| {limit.Value.Row}", StringComparison.Ordinal));
        Assert.Contains($" {limit.Value.Limit} |", row, StringComparison.Ordinal);
    });

    [Fact]
    public void Every_limit_in_the_code_is_documented_or_listed_as_internal()
    {
        IEnumerable<string> ofContracts = typeof(Limits).GetFields(BindingFlags.Public | BindingFlags.Static).Select(field => field.Name);
        IEnumerable<string> ofState = typeof(StateSettings).GetProperties(BindingFlags.Public | BindingFlags.Instance)
            .Where(property => property.PropertyType != typeof(bool)).Select(property => property.Name);
        Assert.Empty(ofContracts.Concat(ofState).Except(Rows.Keys).Except(Inner));
    }

    private static string Number(long number) => number.ToString("#,0", CultureInfo.InvariantCulture);

    private static string Bytes(long bytes) => bytes >= 1024 * 1024
        ? string.Create(CultureInfo.InvariantCulture, $"{bytes / (1024.0 * 1024):0.##} MiB")
        : $"{bytes / 1024} KiB";

    private static string Time(TimeSpan time) => time.TotalDays >= 1 ? $"{time.TotalDays} day"
        : time.TotalMinutes >= 1 ? $"{time.TotalMinutes} minute"
        : string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds} s");
}
