using System.Globalization;
using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Access;
using Coordinator.Replica.State.Archive;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Locks;
using Coordinator.Silo.Http;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Replica;
using Coordinator.Tests.Server.Http;
using Coordinator.Tests.Server.Rollouts;
using Coordinator.Tests.Server.Wire;
using static Coordinator.Contracts.ErrorCode;

namespace Coordinator.Tests.Documentation;

/// <summary>The source of the limit tables in docs/reference/guarantees.md, and of the tests of those limits.</summary>
internal static class DocumentedLimits
{
    private static readonly StateSettings Settings = StateSettings.Default;
    private static readonly HttpInterfaceOptions Http = new();

    public static DocumentedLimit[] Requests { get; } =
    [
        new("Name or key, in UTF-8", Limits.NameBytesMax, Bytes, InvalidName)
        {
            Constants = [nameof(Limits.NameBytesMax)],
            Requests = [(http, n) => http.AcquireAsync($"locks/{Text(n)}"), (http, n) => http.PutAsync(Text(n))],
        },
        new("Label, reason, session metadata, content type, job schedule or run argument", Limits.LabelBytesMax, Bytes, InvalidRequest)
        {
            Constants = [nameof(Limits.LabelBytesMax)],
            Requests =
            [
                (http, n) => http.AcquireAsync("locks/a", new() { ["label"] = Text(n) }),
                (http, n) => http.ForceReleaseAsync(Text(n)),
                (http, n) => http.PostAsync("sessions", new { ttlSeconds = 10, metadata = Text(n) }),
                (http, n) => http.PutAsync("a", contentType: $"a/{Text(n - 2)}"),
                (http, n) => http.PostAsync("txn", new { then = new[] { new { put = "a", value = "", contentType = $"a/{Text(n - 2)}" } } }),
                (http, n) => http.InSessionAsync("jobs/a/schedule", new() { ["schedule"] = Text(n) }),
            ],
        },
        new("Value size (36 bytes less for secrets, 40 for passwords)", Limits.ValueBytesMax, Bytes, ValueTooLarge)
        {
            Constants = [nameof(Limits.ValueBytesMax)],
            Requests = [(http, n) => http.PutAsync("a", n), (http, n) => http.PostAsync("txn", new { then = new[] { new { put = "a", value = Text(n) } } })],
        },
        new("Request size", Limits.RequestBytesMax, Bytes, RequestTooLarge)
        {
            Constants = [nameof(Limits.RequestBytesMax)],
            Requests = [(http, n) => http.PostAsync("txn", Gets(1), paddedTo: n)],
        },
        new("HTTP JSON body, except transactions, rollouts and the access policy", Http.JsonBytesMax, Bytes, RequestTooLarge)
        {
            Requests = [(http, n) => http.PostAsync("sessions", new { ttlSeconds = 10 }, paddedTo: n)],
        },
        new("Checks and steps per transaction", Limits.TransactionOperationsMax, Number, TooManyOperations)
        {
            Constants = [nameof(Limits.TransactionOperationsMax)],
            Requests = [(http, n) => http.PostAsync("txn", Gets(n))],
        },
        new("Settings per rollout", RolloutRules.ChangesMax, Number, TooManyOperations)
        {
            TestedBy = nameof(RolloutRecordTests.The_largest_rollout_is_published_and_reverted_in_one_revision_each),
        },
        new("Names and old and new values per rollout (about 700 KiB if all settings are new)", Limits.ValueBytesMax, Bytes, RequestTooLarge)
        {
            TestedBy = nameof(RolloutRecordTests.A_rollout_is_rejected_only_if_its_values_exceed_the_size_limit),
        },
        new("Data read per transaction", Limits.MaxTransactionResponseBytes, Bytes, AnswerTooLarge)
        {
            Constants = [nameof(Limits.MaxTransactionResponseBytes)],
            Requests = [(http, n) => http.ReadInTransactionAsync(n)],
        },
        new("Locks and semaphores per acquire", Limits.ResourcesPerRequestMax, Number, TooManyResources)
        {
            Constants = [nameof(Limits.ResourcesPerRequestMax)],
            Requests = [(http, n) => http.AcquireAsync("locks/a", new() { ["also"] = Many(n - 1, name => new { name }) })],
        },
        new("Permits per semaphore", Limits.PermitsMax, Number, InvalidPermits)
        {
            Constants = [nameof(Limits.PermitsMax)],
            Requests =
            [
                (http, n) => http.AcquireAsync("semaphores/a", new() { ["limit"] = n }),
                (http, n) => http.AcquireAsync("semaphores/a", new() { ["limit"] = Limits.PermitsMax, ["permits"] = n }),
                (http, n) => http.AcquireAsync("locks/a", new() { ["also"] = new[] { new { name = "a", kind = "semaphore", limit = n } } }),
                (http, n) => http.SetSemaphoreLimitAsync(n),
            ],
        },
        new("Items per page over HTTP", Limits.PageItemsMax, Number, InvalidRequest)
        {
            Constants = [nameof(Limits.PageItemsMax)],
            Requests = [(http, n) => http.GetAsync($"config?limit={n}"), (http, n) => http.GetAsync($"locks?limit={n}")],
        },
    ];

    public static DocumentedLimit[] Durations { get; } =
    [
        new("Session or lease TTL", Microseconds(Limits.TtlMax), Time, InvalidTtl)
        {
            Constants = [nameof(Limits.TtlMin), nameof(Limits.TtlMax)],
            Min = Microseconds(Limits.TtlMin),
            Requests =
            [
                (http, n) => http.PostAsync("sessions", new { ttlSeconds = Seconds(n) }),
                (http, n) => http.PostAsync($"leases/{n}/acquire", new { ttlSeconds = Seconds(n) }),
            ],
        },
        new("Finite wait", Microseconds(Limits.WaitMax), Time, InvalidWait)
        {
            Constants = [nameof(Limits.WaitMax)],
            Requests = [AcquireWith("waitSeconds")],
        },
        new("`MaxHold`, `AtLeastFor` (0 means not set)", Microseconds(Limits.HoldMax), Time, InvalidHoldTime)
        {
            Constants = [nameof(Limits.HoldMax)],
            Requests = [AcquireWith("maxHoldSeconds"), AcquireWith("atLeastSeconds")],
        },
        new("`LockDelay`", Microseconds(Limits.LockDelayMax), Time, InvalidHoldTime)
        {
            Constants = [nameof(Limits.LockDelayMax)],
            Requests =
            [
                AcquireWith("lockDelaySeconds"),
                (http, n) => http.PostAsync($"leases/{n}/acquire", new { ttlSeconds = 10, lockDelaySeconds = Seconds(n) }),
            ],
        },
        new("Job retry delay", Microseconds(Limits.HoldMax), Time, InvalidHoldTime) { Requests = [(http, n) => http.FailRunAsync(Seconds(n))] },
    ];

    public static DocumentedLimit[] State { get; } =
    [
        new("Sessions", Settings.SessionsMax, Number, TooManySessions)
        {
            Constants = [nameof(Settings.SessionsMax)],
            Additions = StateLimitProbes.Sessions,
        },
        new("Leases", Settings.LeasesMax, Number, TooManyLeases) { Constants = [nameof(Settings.LeasesMax)], Additions = StateLimitProbes.Leases },
        new("Grants and waits per session", Settings.HoldingsPerSession, Number, TooManyHoldings)
        {
            Constants = [nameof(Settings.HoldingsPerSession)],
            Additions = StateLimitProbes.Grants,
        },
        new("Waiters per name", Settings.WaitersPerResource, Number, TooManyWaiters)
        {
            Constants = [nameof(Settings.WaitersPerResource)],
            Additions = StateLimitProbes.Waiters,
        },
        new("Reentries per lock", Settings.ReentriesPerHolding, Number, TooManyReentries)
        {
            Constants = [nameof(Settings.ReentriesPerHolding)],
            Additions = StateLimitProbes.Reentries,
        },
        new("Unconfirmed requests per session", Settings.OpenRequestsPerSession, Number, TooManyOpenRequests)
        {
            Constants = [nameof(Settings.OpenRequestsPerSession)],
            Additions = StateLimitProbes.UnconfirmedRequests,
        },
        new("Bound keys per session", Settings.KeysPerSession, Number, TooManyBoundKeys)
        {
            Constants = [nameof(Settings.KeysPerSession)],
            Additions = StateLimitProbes.BoundKeys,
        },
        new("Names blocked by `AtLeastFor` or a lock delay", LockTable.MaxDelayedResources, Number, ConfigurationFull)
        {
            Outcome = "`{0}` for acquires with `AtLeastFor`",
            Additions = StateLimitProbes.BlockedNames,
        },
        new("Keys changed per request", Settings.KeysPerRevision, Number, TooManyKeys)
        {
            Constants = [nameof(Settings.KeysPerRevision)],
            Requests = [(http, n) => http.DeletePrefixAsync(n)],
        },
        new("Configuration size, approximately as in a snapshot", ReplicaOptions.ConfigurationLimit, Bytes, ConfigurationFull)
        {
            TestedBy = nameof(FullConfigurationTests.Configuration_at_its_size_limit_rejects_new_keys_until_a_key_is_deleted),
        },
        new("Total state, including sessions, locks and leases", new ReplicaOptions().StateBytesMax, Bytes, ConfigurationFull)
        {
            TestedBy = nameof(FullConfigurationTests.Full_group_rejects_new_sessions_locks_and_leases_until_space_is_freed),
        },
        new("Scheduled jobs (unregistered jobs are evicted first)", JobTable.MaxJobs, Number, TooManyJobs) { Additions = StateLimitProbes.Jobs },
        new("Jobs followed per session", JobTable.MaxFollowed, Number, TooManyJobs) { Additions = StateLimitProbes.FollowedJobs },
        new("Waiting reruns and requested runs per job", ManualRunQueue.MaxReruns, Number, TooManyWaiters) { Additions = StateLimitProbes.Reruns },
    ];

    public static DocumentedLimit[] Retention { get; } =
    [
        new("Watch buffer revisions", Settings.HistoryRevisions, Number) { Constants = [nameof(Settings.HistoryRevisions)] },
        new("Watch buffer age", Settings.HistoryAgeUs, Time) { Constants = [nameof(Settings.HistoryAgeUs)] },
        new("Watch buffer size (keys and replaced values)", Settings.HistoryBytes, Bytes) { Constants = [nameof(Settings.HistoryBytes)] },
        new("History age (`coordctl config retention`, default 90 days)", Microseconds(TimeSpan.FromDays(Limits.HistoryDaysMax)), Time)
        {
            Constants = [nameof(Limits.HistoryDaysMax)],
        },
        new("History size (keys, values and 1 KiB per version)", ConfigArchive.DefaultMaxBytes, Bytes),
        new("Forced releases", Settings.ForcedReleasesKept, Number) { Constants = [nameof(Settings.ForcedReleasesKept)] },
        new("Past grants of one second or longer", PastGrantHistory.RetainedLongGrants, Number),
        new("Shorter past grants", PastGrantHistory.RetainedShortGrants, Number),
        new("Characters of names and labels in each list of past grants", PastGrantBuffer.MaxLength, n => $"{n / 1_000_000} million"),
        new("Past runs per job", JobTable.RetainedRuns, Number),
        new("Outcomes of requested runs per job", JobRules.RetainedOutcomes, Number),
        new("Unresolved failures per job", JobRules.RetainedFailures, Number),
        new("Age of a job failure", JobFailureLog.RetentionUs, Time),
        new("Stack trace of a job failure", JobRules.MaxStackTraceBytes, Bytes),
        new("Size of all job failures", JobFailureLog.MaxBytes, Bytes),
        new("Ranges of skipped runs per job", DueTimeLedger.RetainedRanges, Number),
        new("Replaced schedules per job whose missed runs still start", JobTable.RetainedSchedules, Number),
        new("Audit records (`auditKept`, default 10,000)", AccessRules.AuditKeptMax, Number),
    ];

    public static DocumentedLimit[] Access { get; } =
    [
        new("Roles per policy, and bindings per policy", AccessRules.RolesMax, Number, InvalidRequest)
        {
            Requests =
            [
                (http, n) => http.PutPolicyAsync(new() { ["roles"] = Many(n, name => new { name }) }),
                (http, n) => http.PutPolicyAsync(new() { ["bindings"] = Many(n, _ => new { role = HttpLimitProbes.Role, everybody = true }) }),
            ],
        },
        new("Grants across all roles", AccessRules.GrantsMax, Number, InvalidRequest)
        {
            Requests = [(http, n) => http.PutPolicyAsync(new() { ["roles"] = new[] { new { name = "a", grants = Many(n, ReadGrant) } } })],
        },
        new("Identities and groups across all bindings, and across all quotas", AccessRules.BoundMax, Number, InvalidRequest)
        {
            Requests =
            [
                (http, n) => http.PutPolicyAsync(new() { ["bindings"] = new[] { new { role = HttpLimitProbes.Role, identities = Names(n) } } }),
                (http, n) => http.PutPolicyAsync(new() { ["quotas"] = new[] { new { identities = Names(n), holdings = 1 } } }),
            ],
        },
        new("Quotas", QuotaRules.QuotasMax, Number, InvalidRequest)
        {
            Requests = [(http, n) => http.PutPolicyAsync(new() { ["quotas"] = Many(n, prefix => new { prefix, holdings = 1 }) })],
        },
        new("Groups per identity (excess groups from certificates and identity providers are ignored)", AccessRules.GroupsMax, Number, InvalidRequest)
        {
            Requests = [(http, n) => http.PostAsync("access/tokens", new { identity = "a", groups = Names(n) })],
        },
        new("Access tokens", AccessTokenTable.MaxTokens, Number, TooManyTokens) { Additions = StateLimitProbes.AccessTokens },
    ];

    public static DocumentedLimit[] Cluster { get; } =
    [
        new("Groups per cluster", Limits.GroupsMax, Number) { Constants = [nameof(Limits.GroupsMax)], Outcome = "Fixed at bootstrap" },
        new("Peers per group", Limits.PeersPerGroupMax, Number, PeerChangeRefused)
        {
            Constants = [nameof(Limits.PeersPerGroupMax)],
            TestedBy = nameof(PeerAdministrationTests.Peers_can_be_added_only_up_to_the_limit),
        },
        new("Connected clients per server or instance", Http.ConnectionsMax, Number) { Outcome = "Connection rejected" },
        new("HTTP streams per server (also [limited by connections](http.md#watches))", Http.StreamsMax, Number, TooManyWatches)
        {
            TestedBy = nameof(HttpWatchTests.A_stream_beyond_the_limit_is_rejected_until_another_stream_ends),
        },
        new(
            "Open requests per connection (waits, cancellations, releases, lease renewals and keep-alives each count separately)",
            Http.OpenRequestsPerConnectionMax, Number, Overloaded)
        {
            Constants = [nameof(Limits.OpenRequestsPerConnectionMax)],
            TestedBy = nameof(WireLimitTests.The_open_request_limit_rejects_further_requests_except_keep_alives),
        },
        new("Watches per processor of a server or instance", Coordinator.Silo.Http.HttpInterfaceOptions.WatchesPerProcessor, Number, TooManyWatches)
        {
            TestedBy = nameof(Server.MemoryBudgetTests.A_watch_beyond_the_limit_of_the_process_is_rejected_until_another_watch_ends),
        },
        new("Watches per connection", Http.WatchesPerConnectionMax, Number, TooManyWatches)
        {
            Constants = [nameof(Limits.WatchesPerConnectionMax)],
            TestedBy = nameof(WireWatchTests.A_watch_beyond_the_connection_limit_is_rejected_while_other_requests_still_succeed),
        },
        new("Sessions per connection", Http.SessionsPerConnectionMax, Number, TooManySessions)
        {
            TestedBy = nameof(WireLimitTests.A_keep_alive_beyond_the_session_limit_is_rejected_with_TooManySessions),
        },
    ];

    public static IEnumerable<DocumentedLimit> All => [.. Requests, .. Durations, .. State, .. Retention, .. Access, .. Cluster];

    private static string Number(long number) => number.ToString("#,0", CultureInfo.InvariantCulture);

    private static string Bytes(long bytes) => bytes >= 1024 * 1024
        ? string.Create(CultureInfo.InvariantCulture, $"{bytes / (1024.0 * 1024):0.##} MiB")
        : $"{bytes / 1024} KiB";

    private static string Time(long microseconds) => TimeSpan.FromMicroseconds(microseconds) switch
    {
        { Ticks: 0 } => "0",
        { TotalDays: 1 } => "1 day",
        { TotalMinutes: 1 } => "1 minute",
        { TotalDays: > 1 } time => $"{Number(time.Days)} days",
        var time => string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds} s"),
    };

    private static long Microseconds(TimeSpan time) => time.Ticks / TimeSpan.TicksPerMicrosecond;

    private static decimal Seconds(long microseconds) => microseconds / 1_000_000m;

    private static string Text(long length) => new('a', (int)length);

    private static string[] Names(long count) => [.. Enumerable.Range(0, (int)count).Select(i => $"n{i}")];

    private static object[] Many(long count, Func<string, object> create) => [.. Names(count).Select(create)];

    private static object Gets(long count) => new { then = Many(count, name => new { get = name }) };

    private static object ReadGrant(string prefix) => new { permissions = (string[])["read"], prefix };

    private static Func<HttpLimitProbes, long, Task<ErrorCode>> AcquireWith(string duration) =>
        (http, n) => http.AcquireAsync($"locks/{n}", new() { [duration] = Seconds(n) });
}
