using System.Runtime.CompilerServices;
using Coordinator.Api.Access.Memory;
using Coordinator.Api.Http;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Rollouts;
using Coordinator.Api.Telemetry;
using Coordinator.Api.Waits;
using Coordinator.Client.Errors;
using Coordinator.Contracts;
using Coordinator.Peers.Backup;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Memory;
using Coordinator.Silo.Http;
using Coordinator.Transport.Threads;

namespace Coordinator.Api.Access;

/// <summary>
/// Validates client requests and forwards them to their Raft group. Requests of all protocols pass through this class.
/// </summary>
/// <remarks>
/// A request reaches a group only if it passes the shared validation rules, belongs to that group and carries its
/// caller's identity. Every failure becomes a response with an error code, except cancellation by a caller that has
/// disconnected.
/// </remarks>
/// <param name="gateways">One gateway per group, ordered by group number.</param>
/// <param name="options">
/// The interface options. They are required, so that no client can bypass the encryption of secret values or the
/// validation of configuration changes.
/// </param>
/// <param name="quota">The request rate limit, or null for no limit.</param>
/// <param name="watches">The limit on open watches, or null for no limit.</param>
[RunsOnDedicatedThreads]
internal sealed class ValidatingGateway(
    IReadOnlyList<GroupGateway> gateways, HttpInterfaceOptions options, ILogger logger, AccessRejectionTracker? rejections = null,
    RequestRateLimiter? quota = null,
    WatchQuotaEnforcer? watches = null)
{
    private readonly WatchAdmission _openWatches = new(options);
    private readonly SecretValueProtector _secrets = SecretValueProtector.Of(options, gateways);
    private bool _hasLoggedPlaintext;

    /// <summary>The number of Raft groups.</summary>
    public int Groups => gateways.Count;

    public IReadOnlyList<GroupGateway> Gateways => gateways;

    /// <summary>Decides which values are secret.</summary>
    public SecretValueProtector Secrets => _secrets;

    public ClusterStatusReader Status => field ??= new(gateways, options);

    private string Remedy => options.Offline is { Keys.Count: 0 } ? "Run coordctl config encrypt-secrets with --key-file." : options.Secrets.Remedy;

    /// <summary>Returns the number of watches that the identity has open on this silo.</summary>
    public int WatchesOf(string identity) => watches?.OpenOf(identity) ?? 0;

    /// <summary>
    /// Queues a request during a burst, unless the caller has a rate limit, whose excess must not take any turns.
    /// </summary>
    /// <inheritdoc cref="GroupGateway.QueueEarly"/>
    public Task? QueueEarly(ClientFrame frame, Caller caller, CancellationToken abandoned) =>
        quota?.AppliesTo(caller) == true ? null : gateways.ElementAtOrDefault(frame.Group)?.QueueEarly(frame, abandoned);

    /// <summary>Validates, routes and executes a request.</summary>
    /// <param name="requestedGroup">
    /// The Raft group that the request specifies, or null to derive the group from the resource names or keys in the
    /// request.
    /// </param>
    /// <param name="isCounted">
    /// False if this call is part of a request that was already charged to the caller's quota.
    /// </param>
    /// <param name="begunAt">The start of the measured duration, if the request has already waited in a queue.</param>
    public Task<CommandResponse> ExecuteAsync(
        int? requestedGroup, Command command, Caller caller, CancellationToken abandoned, bool isCounted = true, long? begunAt = null)
    {
        SetServerFields(command, caller);

        long startedAt = begunAt ?? RequestMetrics.Begin();
        Command.OperationOneofCase operation = command.OperationCase;
        Task<CommandResponse> execution = NeedsRecordedKey(command)
            ? ReadKeyAndExecuteAsync(requestedGroup, command, caller, isCounted, abandoned)
            : ExecuteCheckedAsync(requestedGroup, command, caller, isCounted, abandoned);
        return RequestMetrics.MeasureAsync(startedAt, operation, execution, response => response.Result.Error);
    }

    /// <summary>Overwrites the fields that a client must not choose, such as its own identity.</summary>
    private void SetServerFields(Command command, Caller caller)
    {
        command.Caller = command.ForceRelease is null ? AccessRules.RecordedName(caller.Identity) : caller.DisplayName;
        command.Identity = caller.Identity;

        // Describe the client only in commands that the audit log can record, to keep frequent log entries small.
        bool needsClientDescription = command is { SessionId: 0, CreateSession: null, AcquireLease: null, RenewLease: null, ReleaseLease: null };
        command.Client = needsClientDescription ? caller.Client : "";

        command.AuditAction = command.RollBackConfig is null ? RolloutRecordSanitizer.StepOf(command) : AuditAction.Rollback;
        command.SecretPrefixes = _secrets.PrefixesFor(command);
    }

    private bool NeedsRecordedKey(Command command) =>
        _secrets.NeedsRecordedKey && (command.SecretPrefixes is not null || RolloutRecordSanitizer.AreIn(command));

    /// <summary>Executes a write after determining whether the cluster encrypts secrets.</summary>
    private async Task<CommandResponse> ReadKeyAndExecuteAsync(int? requestedGroup, Command command, Caller caller, bool isCounted, CancellationToken abandoned)
    {
        // An invalid command needs no read, because ExecuteCheckedAsync rejects it.
        bool isValid = CommandRules.CheckFromClient(command) is null;
        if (isValid && GroupRules.Route(command, requestedGroup, Groups) is { Refusal: null } route)
        {
            if (await _secrets.ReadRecordedKeyAsync(gateways[route.Group], abandoned) is { } failed)
                return new CommandResponse { Result = new CommandResult { Error = failed.Error }, Message = failed.Message };
        }

        command.SecretPrefixes = _secrets.PrefixesFor(command);
        return await ExecuteCheckedAsync(requestedGroup, command, caller, isCounted, abandoned);
    }

    private Task<CommandResponse> ExecuteCheckedAsync(
        int? requestedGroup, Command command, Caller caller, bool isCounted, CancellationToken abandoned) =>
        RequestAsync(
            FindRejection(command, caller, isCounted) is { } rejection ? new GroupRoute(0, rejection) : GroupRules.Route(command, requestedGroup, Groups),
            group => ExecuteInGroupAsync(group, command, caller, abandoned),
            (code, message) => new CommandResponse { Result = new CommandResult { Error = code }, Message = message },
            e =>
            {
                logger.CommandFailed(e, command.OperationCase);

                // The command may have been proposed to the Raft log before the failure, so its outcome is unknown
                // (safety rule 15).
                return (ErrorCode.OutcomeUnknown,
                    "An internal server error occurred while processing the command. The command may or may not have been applied.");
            },
            abandoned);

    /// <summary>Runs the checks that need no group. Only a command that passes the others uses up any quota.</summary>
    private (ErrorCode Code, string Message)? FindRejection(Command command, Caller caller, bool isCounted)
    {
        (ErrorCode, string)? rejection = caller.WriteRejection ?? CommandRules.CheckFromClient(command) ?? _secrets.Check(command);
        if (rejection is not null)
            return rejection;

        return isCounted ? quota?.Take(caller, command.OperationCase) : null;
    }

    /// <summary>Runs the steps of a valid command. A step that does not apply to a lock allocates nothing.</summary>
    private async Task<CommandResponse> ExecuteInGroupAsync(GroupGateway group, Command command, Caller caller, CancellationToken abandoned)
    {
        Command corrected = RolloutRecordSanitizer.AreIn(command) ? await new RolloutRecordSanitizer(this, caller, abandoned).CorrectAsync(command) : command;
        await EraseFromRolloutRecordsAsync(group, command, caller, abandoned);

        Command encrypted = await _secrets.ProtectAsync(group, corrected, abandoned);
        CommandResponse response = await CompareAndProposeAsync(group, command, encrypted, caller, abandoned);
        RecordRejections(command, caller, response.Result);

        if (response.Result.Error == ErrorCode.Ok && FeatureFlagWriteAdvisor.AppliesTo(command))
            response = await FeatureFlagWriteAdvisor.AdviseAsync(this, command, response, options.Offline is not null, abandoned);

        await _secrets.LoadKeysAsync(group, response, abandoned);
        return await DescribeResultAsync(group, command, encrypted, caller, response, abandoned);
    }

    private Task EraseFromRolloutRecordsAsync(GroupGateway group, Command command, Caller caller, CancellationToken abandoned) =>
        command.CompactConfig is { Key: { Length: > 0 } erased }
            ? RolloutSecretEraser.EraseKeyAsync(group, Groups, erased, caller, _secrets, abandoned)
            : Task.CompletedTask;

    private Task<CommandResponse> CompareAndProposeAsync(GroupGateway group, Command command, Command encrypted, Caller caller, CancellationToken abandoned)
    {
        bool mightCompareCiphertext = command.Transaction?.Compares.Any(_secrets.MightCompareCiphertext) == true;
        if (mightCompareCiphertext)
            return EncryptedValueComparer.ExecuteAsync(group, _secrets, encrypted, ProposerOf(group, command, caller, abandoned), abandoned);

        // The validator authorizes the caller's own basis before it adds that basis again.
        Command withoutBasis = command.ValidationBasis is null ? encrypted : new Command(encrypted) { ValidationBasis = null };
        return ValidateAndProposeAsync(group, command, withoutBasis, caller, abandoned);
    }

    // A separate method, so that other commands do not allocate the closure.
    private Func<Command, Task<CommandResponse>> ProposerOf(GroupGateway group, Command command, Caller caller, CancellationToken abandoned) =>
        decided => ValidateAndProposeAsync(group, command, decided, caller, abandoned);

    private Task<CommandResponse> ValidateAndProposeAsync(GroupGateway group, Command command, Command encrypted, Caller caller, CancellationToken abandoned)
    {
        bool mightNeedValidation = options.Secrets.CheckedPrefixes.Count > 0 || command.Validate || command.ValidationBasis is not null;
        return mightNeedValidation
            ? SettingsWriteValidator.ExecuteAsync(this, group, options.Secrets.CheckedPrefixes, command, encrypted, caller, abandoned)
            : group.ExecuteAsync(encrypted, abandoned);
    }

    private void RecordRejections(Command command, Caller caller, CommandResult result)
    {
        rejections?.Note(caller, command.OperationCase, result.Error);
        if (result.Quota is { } exceeded)
            RequestMetrics.RejectedByQuota(QuotaJsonMapper.NameOf(exceeded.Kind));
    }

    /// <summary>Adds messages and warnings to a response, and decrypts the values in it.</summary>
    private ValueTask<CommandResponse> DescribeResultAsync(
        GroupGateway group, Command command, Command encrypted, Caller caller, CommandResponse response, CancellationToken abandoned) =>
        response.Result.Error switch
        {
            ErrorCode.PermissionDenied => new(new CommandResponse(response) { Message = PermissionDeniedMessageBuilder.Of(caller, command) }),
            ErrorCode.Ok when command.RollBackConfig is { } rollBack => new(WarnOfRestoredPlaintextAsync(group, rollBack.Prefix, response, abandoned)),
            _ => new(_secrets.Reveal(WarnOfPlaintext(encrypted, response))),
        };

    private CommandResponse WarnOfPlaintext(Command proposed, CommandResponse response)
    {
        if (_secrets.FindUnencrypted(proposed, response.Result) is not { } key)
            return response;

        if (!Interlocked.Exchange(ref _hasLoggedPlaintext, true))
            logger.SecretNotEncrypted(key, Remedy);
        return new CommandResponse(response) { SecretWarning = $"The secret {key} is stored unencrypted. {Remedy}" };
    }

    /// <summary>A rollback restores the stored bytes, which are plaintext if they predate the encryption key.</summary>
    private async Task<CommandResponse> WarnOfRestoredPlaintextAsync(GroupGateway group, string prefix, CommandResponse response, CancellationToken abandoned)
    {
        InspectSecrets restored = new() { Prefixes = { _secrets.PrefixesAround(prefix).Prefixes }, Within = prefix };
        if (restored.Prefixes.Count == 0)
            return response;

        if (await UnencryptedSecrets.FindAsync(restored, ReadAsync) is not { Count: > 0 } found)
            return response;

        return new(response) { SecretWarning = $"After the rollback, {UnencryptedSecrets.Describe(found.Count, [])} {Remedy}" };

        Task<QueryResponse> ReadAsync(Query query) => group.QueryAsync(new Query(query) { Identity = FailedRolloutCanceler.Cluster.Identity }, abandoned);
    }

    /// <inheritdoc cref="ExecuteAsync"/>
    /// <param name="showsSecrets">False if the values of secret keys will not be shown to any caller.</param>
    public Task<QueryResponse> QueryAsync(
        int? requestedGroup, Query query, Caller caller, CancellationToken abandoned, bool showsSecrets = true, bool isCounted = true,
        long? begunAt = null)
    {
        query.Identity = caller.Identity;
        return RequestMetrics.MeasureAsync(
            begunAt ?? RequestMetrics.Begin(), query.QueryCase,
            QueryCheckedAsync(requestedGroup, query, caller, showsSecrets, isCounted, abandoned), response => response.Error);
    }

    private Task<QueryResponse> QueryCheckedAsync(
        int? requestedGroup, Query query, Caller caller, bool showsSecrets, bool isCounted, CancellationToken abandoned) => RequestAsync(
        Route(requestedGroup, query, caller, isCounted),
        group => QueryInGroupAsync(group, query, caller, showsSecrets, abandoned),
        (code, message) => new QueryResponse { Error = code, Message = message },
        e =>
        {
            logger.QueryFailed(e, query.QueryCase);
            return (ErrorCode.Internal, "An internal server error occurred while processing the query.");
        },
        abandoned);

    /// <summary>Validates a query, charges it to the caller's quota, and selects its group.</summary>
    private GroupRoute Route(int? requestedGroup, Query query, Caller caller, bool isCounted)
    {
        (ErrorCode, string)? rejection = QueryRules.Check(query);
        if (rejection is null && isCounted)
            rejection = quota?.Take(caller);

        return rejection is null ? GroupRules.Route(query, requestedGroup, Groups) : new GroupRoute(0, rejection);
    }

    private async Task<QueryResponse> QueryInGroupAsync(GroupGateway group, Query query, Caller caller, bool showsSecrets, CancellationToken abandoned)
    {
        QueryResponse response = await group.QueryAsync(query, abandoned);
        response.SecretPrefixes?.GeneratedKeys.Clear();
        await _secrets.LoadKeysAsync(group, response, abandoned);

        // Do not record a denied request to list settings rollouts. Such denials are expected. An application routinely
        // lists the rollouts under the parent prefixes of its settings, even without permission to read them.
        bool listsRollouts = query.ListConfig is { } list && RolloutNames.IsRollout(list.Prefix);
        if (!listsRollouts)
            rejections?.Note(caller, query.QueryCase, response.Error);

        return response.Error switch
        {
            ErrorCode.PermissionDenied => new QueryResponse(response) { Message = PermissionDeniedMessageBuilder.Of(caller, query) },
            ErrorCode.Ok when query.ListConfig is { CountOnly: true } count =>
                new QueryResponse(response) { SecretPrefixes = _secrets.PrefixesAround(count.Prefix) },
            ErrorCode.Ok when query.MarksUnencrypted => Withhold(query, _secrets.MarkUnencrypted(response), caller),
            _ => Withhold(query, _secrets.Reveal(response, showsSecrets), caller),
        };
    }

    private QueryResponse Withhold(Query query, QueryResponse response, Caller caller)
    {
        if (caller.MissingSecretsPolicy is not { } policy)
            return response;

        QueryResponse visible = new SecretWithholder(_secrets, policy).Apply(query, response);
        if (visible.Error != response.Error)
            rejections?.Note(caller, query.QueryCase, visible.Error);
        return visible;
    }

    public Task<KeepAliveResponse> KeepAliveAsync(int group, long sessionId, Caller caller, CancellationToken abandoned) => RequestAsync(
        new GroupRoute(group, FindKeepAliveRejection(group, sessionId, caller)),
        async gateway =>
        {
            KeepAliveResponse response = await gateway.KeepAliveAsync(
                new SessionKeepAlive { SessionId = sessionId, Identity = caller.Identity }, abandoned);

            // Hide the existence of a session from every caller except its owner.
            if (response.Error == ErrorCode.PermissionDenied)
                response.Error = ErrorCode.SessionNotFound;

            return response;
        },
        (code, _) => new KeepAliveResponse { SessionId = sessionId, Error = code },
        e =>
        {
            logger.KeepAliveFailed(e, sessionId);
            return (ErrorCode.OutcomeUnknown, "");
        },
        abandoned);

    private (ErrorCode Code, string Message)? FindKeepAliveRejection(int group, long sessionId, Caller caller)
    {
        bool isValid = sessionId > 0 && GroupRules.Check(group, Groups) is null;
        return isValid ? caller.WriteRejection : (ErrorCode.InvalidRequest, "");
    }

    /// <summary>
    /// Starts a watch and streams its events in batches. A batch that carries an error is the last one.
    /// </summary>
    /// <inheritdoc cref="ExecuteAsync"/>
    public IAsyncEnumerable<WatchPage> WatchAsync(int? requestedGroup, Watch watch, Caller caller, CancellationToken abandoned) =>
        WatchAsync(requestedGroup, watch, caller, room: null, abandoned);

    /// <summary>Starts a watch whose large batches wait for memory.</summary>
    public IAsyncEnumerable<WatchPage> WatchAsync(int? requestedGroup, Watch watch, Caller caller, IResultReservation? room, CancellationToken abandoned) =>
        WatchAsync(requestedGroup, watch, caller, room, isNew: true, abandoned);

    /// <summary>
    /// Continues an established watch and streams its further batches of events. The watch is not charged to the
    /// caller's quotas again, and it stays open while the group has no leader.
    /// </summary>
    /// <param name="next">
    /// The watch request, with the position at which to continue. This method does not modify it.
    /// </param>
    public async IAsyncEnumerable<WatchPage> ResumeWatchAsync(int group, Watch next, Caller caller, [EnumeratorCancellation] CancellationToken abandoned)
    {
        bool isUnserved;
        do
        {
            isUnserved = false;
            bool isFirst = true;
            await foreach (WatchPage page in WatchAsync(group, next.Clone(), caller, room: null, isNew: false, abandoned))
            {
                // Retry if the first batch reports `NoQuorum`, because an established watch must stay open while the
                // group has no leader. The group gateway treats the resumed watch as a new watch, and fails it if no
                // leader is found within the request timeout.
                isUnserved = isFirst && page.Error == ErrorCode.NoQuorum;
                isFirst = false;
                if (!isUnserved)
                    yield return page;
            }
        }
        while (isUnserved);
    }

    private async IAsyncEnumerable<WatchPage> WatchAsync(
        int? requestedGroup, Watch watch, Caller caller, IResultReservation? room, bool isNew, [EnumeratorCancellation] CancellationToken abandoned)
    {
        watch.Identity = caller.Identity;
        GroupRoute route = Route(requestedGroup, watch, caller, isCounted: isNew);
        bool isAdmittedNewWatch = isNew && route.Refusal is null;

        IAsyncEnumerator<WatchPage>? pages = null;
        bool isCounted = false;
        MemoryCharge charge = default;
        if (isAdmittedNewWatch && _openWatches.TryEnter(watch, caller, out charge) is { } problem)
        {
            yield return new WatchPage { Error = ErrorCode.TooManyWatches, Message = problem };
            yield break;
        }

        try
        {
            if (isAdmittedNewWatch && watches is not null && WatchQuotaEnforcer.IsCounted(watch))
            {
                if (await RequestPageAsync(EnterAsync) is { } rejected)
                {
                    yield return rejected;
                    yield break;
                }

                isCounted = true;
            }

            while (await NextPageAsync() is { } page)
            {
                rejections?.Note(caller, watch.WatchCase, page.Error);
                yield return page;
                if (page.Error != ErrorCode.Ok)
                    yield break;
            }
        }
        finally
        {
            if (isAdmittedNewWatch)
                _openWatches.Leave(charge);
            if (isCounted)
                watches!.Leave(caller.Identity, watch);
            if (pages is not null)
                await pages.DisposeAsync();
        }

        async Task<WatchPage?> EnterAsync(GroupGateway group)
        {
            if (await watches!.EnterAsync(group, caller.Identity, watch, abandoned) is not { } exceeded)
                return null;

            RequestMetrics.RejectedByQuota(QuotaJsonMapper.NameOf(exceeded.Kind));
            return new WatchPage { Error = ErrorCode.QuotaExceeded, Message = QuotaRules.Describe(exceeded), Quota = exceeded };
        }

        IAsyncEnumerable<WatchPage> Open(GroupGateway group) => room is not null && WatchPageAdmission.AppliesTo(watch)
            ? WatchPageAdmission.WatchAsync(group, watch, room, abandoned)
            : group.WatchAsync(watch, abandoned);

        Task<WatchPage?> NextPageAsync() => RequestPageAsync(async group =>
        {
            pages ??= Open(group).GetAsyncEnumerator(abandoned);
            if (!await pages.MoveNextAsync())
                return null;

            await _secrets.LoadKeysAsync(group, pages.Current, abandoned);
            return Describe(watch, pages.Current, caller);
        });

        Task<WatchPage?> RequestPageAsync(Func<GroupGateway, Task<WatchPage?>> send) => RequestAsync(
            route,
            send,
            (code, message) => new WatchPage { Error = code, Message = message },
            e =>
            {
                logger.WatchFailed(e, watch.WatchCase);
                return (ErrorCode.Internal, "An internal server error occurred while processing the watch.");
            },
            abandoned);
    }

    /// <summary>Explains a denial, or decrypts the values that the caller is allowed to see.</summary>
    private WatchPage Describe(Watch watch, WatchPage page, Caller caller)
    {
        if (page.Error == ErrorCode.PermissionDenied)
            return new WatchPage(page) { Message = PermissionDeniedMessageBuilder.Of(caller, watch) };

        WatchPage revealed = _secrets.Reveal(page);
        return caller.MissingSecretsPolicy is { } policy ? new SecretWithholder(_secrets, policy).Apply(revealed) : revealed;
    }

    /// <summary>Validates a watch, charges it to the caller's quota, and selects its group.</summary>
    private GroupRoute Route(int? requestedGroup, Watch watch, Caller caller, bool isCounted)
    {
        (ErrorCode, string)? rejection = WatchRules.Check(watch);
        if (rejection is null && isCounted)
            rejection = quota?.Take(caller);

        return rejection is null ? GroupRules.Route(watch, requestedGroup, Groups) : new GroupRoute(0, rejection);
    }

    public Task<SavedGroup> SaveAsync(int group, Caller caller, bool allowsStale, CancellationToken abandoned) => RequestAsync(
        new GroupRoute(group, caller.WriteRejection ?? GroupRules.Check(group, Groups)),
        async gateway =>
        {
            StoredSnapshotSaver? stored = allowsStale && !gateway.HasReplica ? options.StoredSnapshots : null;
            bool hasPolicy = stored is null || gateway.HasQuorum;
            if (hasPolicy)
            {
                QueryResponse? rejection = await (allowsStale
                    ? gateway.CheckAccessAsync(caller.Identity, Permission.Administer, isSerializable: true, abandoned)
                    : gateway.AuthorizeAsync(caller.Identity, Permission.Administer, abandoned));
                if (rejection is not null)
                    return new SavedGroup(RecordRejection(caller, "Snapshot", rejection.Error), MessageOf(caller, rejection), null);
            }
            else if (!caller.Identity.Operator)
            {
                return new SavedGroup(RecordRejection(caller, "Snapshot", ErrorCode.PermissionDenied), StoredSnapshotSaver.OperatorRequired, null);
            }

            if (stored is not null)
                return await stored.SaveAsync(gateway);

            return await (allowsStale ? gateway.SaveStaleAsync(group, abandoned) : gateway.SaveAsync(group, abandoned));
        },
        (code, message) => new SavedGroup(code, message, null),
        e =>
        {
            logger.SaveFailed(e, group);
            return (ErrorCode.Internal, "An internal server error occurred while taking the snapshot.");
        },
        abandoned);

    /// <summary>
    /// Handles a cluster administration request. Any caller that has passed the authentication step can list the peers,
    /// even without a quorum. Changes require the administer permission.
    /// </summary>
    /// <param name="isCounted">
    /// False if this call is part of a request that was already charged to the caller's quota.
    /// </param>
    public Task<ClusterResponse> AdministerAsync(ClusterRequest request, Caller caller, CancellationToken abandoned, bool isCounted = true) => RequestAsync(
        new GroupRoute(request.Group, FindRejection(request, caller, isCounted)),
        group => AdministerInGroupAsync(group, request, caller, abandoned),
        (code, message) => new ClusterResponse { Error = code, Message = message },
        e =>
        {
            logger.AdministrationFailed(e, request.RequestCase);
            return (ErrorCode.OutcomeUnknown,
                "An internal server error occurred while processing the request. The request may or may not have been applied, and it is safe to retry.");
        },
        abandoned);

    /// <summary>Runs the checks that need no group. Only a request that passes the others uses up any quota.</summary>
    private (ErrorCode Code, string Message)? FindRejection(ClusterRequest request, Caller caller, bool isCounted)
    {
        (ErrorCode, string)? invalid = ClusterRules.Check(request) ?? GroupRules.Check(request.Group, Groups);
        if (invalid is not null)
            return invalid;

        bool isRead = request.Describe is not null || request.FindInstances is not null || request.FindWaits is not null;
        if (!isRead && caller.WriteRejection is { } rejection)
            return rejection;

        return isCounted ? quota?.Take(caller, request.RequestCase) : null;
    }

    private async Task<ClusterResponse> AdministerInGroupAsync(GroupGateway group, ClusterRequest request, Caller caller, CancellationToken abandoned)
    {
        // Requests about instances and their tasks have their own permission check.
        if (request.ReportInstance is not null || request.FindInstances is not null)
            return await RequestInstancesAsync(group, request, caller, abandoned);

        if (request.ReportTasks is { } report)
            return await new WaitRequestHandler(gateways, caller, abandoned).ReportAsync(group, report);

        if (request.FindWaits is { } find)
        {
            ClusterResponse waits = await new WaitRequestHandler(gateways, caller, abandoned).FindAsync(group, find);
            RecordRejection(caller, nameof(FindWaits), waits.Error);
            return waits;
        }

        if (request.Describe is { StatusOnly: true })
            return await Status.DescribeAsync(caller.Identity);

        if (request.Describe is { HealthOnly: true })
            return Status.DescribeHealth();

        bool needsAdministerPermission = request.RequestCase != ClusterRequest.RequestOneofCase.Describe;
        if (needsAdministerPermission)
        {
            QueryResponse? rejection = await group.AuthorizeAsync(caller.Identity, Permission.Administer, abandoned);
            if (rejection is not null)
            {
                ErrorCode code = RecordRejection(caller, request.RequestCase.ToString(), rejection.Error);
                return new ClusterResponse { Error = code, Message = MessageOf(caller, rejection) };
            }
        }

        if (request.ConfirmUpgrade is { } confirm && options.LocalUsers?.CheckConfirmation(confirm.Level, group) is { } callers)
            return new ClusterResponse { Error = ErrorCode.ConditionFailed, Message = callers };

        return await group.AdministerAsync(request, abandoned);
    }

    /// <summary>
    /// Handles a request to report or list the application instances that use the settings under a key prefix. The
    /// caller needs permission to read those settings. If the response shows that instances cannot run with the new
    /// values of a settings rollout, this silo cancels that rollout.
    /// </summary>
    private async Task<ClusterResponse> RequestInstancesAsync(GroupGateway group, ClusterRequest request, Caller caller, CancellationToken abandoned)
    {
        ClusterResponse response = await new InstanceReportHandler(this, group, caller, rejections, abandoned).ExecuteAsync(request);
        if (response.Instances is { Failed.Count: > 0 } reports)
        {
            FailedRelease[] failed = [.. reports.Failed];
            reports.Failed.Clear();
            await FailedRolloutCanceler.DropAsync(this, failed, logger, abandoned);
        }

        return response;
    }

    /// <summary>Returns the message for a failed authorization.</summary>
    /// <param name="rejection">The result of a check for the administer permission.</param>
    private static string MessageOf(Caller caller, QueryResponse rejection) =>
        rejection.Error == ErrorCode.PermissionDenied ? PermissionDeniedMessageBuilder.OfAdministration(caller) : rejection.Message;

    private ErrorCode RecordRejection(Caller caller, string what, ErrorCode code)
    {
        rejections?.Note(caller, what, code);
        return code;
    }

    /// <summary>Runs a request against its group and converts rejections and exceptions to error responses.</summary>
    /// <param name="reject">Creates an error response.</param>
    /// <param name="explain">Logs an exception and returns the error to report to the client.</param>
    private async Task<TResponse> RequestAsync<TResponse>(
        GroupRoute route, Func<GroupGateway, Task<TResponse>> send, Func<ErrorCode, string, TResponse> reject,
        Func<Exception, (ErrorCode Code, string Message)> explain, CancellationToken abandoned)
    {
        if (route.Refusal is { } rejection)
            return reject(rejection.Code, rejection.Message);

        try
        {
            return await send(gateways[route.Group]);
        }
        // A step that precedes the request has failed, such as the validation of a setting.
        catch (Client.CoordinatorException e)
        {
            return reject(e.Code, CoordinatorExceptionFactory.DetailOf(e));
        }
        catch (Exception e) when (!(e is OperationCanceledException && abandoned.IsCancellationRequested))
        {
            (ErrorCode code, string message) = explain(e);
            return reject(code, message);
        }
    }
}
