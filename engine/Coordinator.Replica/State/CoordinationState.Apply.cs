using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State.Access;
using Coordinator.Replica.State.Configuration;
using Coordinator.Replica.State.GracePeriods;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Locks;
using Coordinator.Replica.State.Members;
using Coordinator.Replica.State.Sessions;
using Coordinator.Replica.State.Snapshots;

namespace Coordinator.Replica.State;

/// <summary>
/// The part of the replicated state that applies log entries. Each entry first advances log time, then executes its
/// command, and then grants any freed resources to waiting requests.
/// </summary>
internal sealed partial class CoordinationState
{
    private static readonly CommandResult Nothing = new();

    /// <summary>
    /// Applies the next log entry, which must directly follow <see cref="AppliedIndex"/>. Uses the wall-clock time that
    /// the command carries.
    /// </summary>
    public ApplyResult Apply(long index, Term term, long stampUs, Command? command, ApplyEffects effects) =>
        Apply(index, term, stampUs, command, change: null, effects, unixMs: null);

    /// <summary>Applies a membership entry, with the wall-clock time that the command carries.</summary>
    public ApplyResult Apply(long index, Term term, long stampUs, Command? command, ConfChangeV2? change, ApplyEffects effects) =>
        Apply(index, term, stampUs, command, change, effects, unixMs: null);

    /// <summary>Applies the entry after <see cref="AppliedIndex"/>.</summary>
    /// <param name="stampUs">The entry's timestamp, or 0 if it has none. Without a timestamp, nothing expires.</param>
    /// <param name="command">The command, or <see langword="null"/> for an empty entry or a membership change.</param>
    /// <param name="effects">The collection to which the side effects are appended.</param>
    /// <param name="unixMs">
    /// The entry's wall-clock time, or <see langword="null"/> to use the time in <paramref name="command"/>.
    /// </param>
    /// <exception cref="InvalidOperationException">The entry does not follow the last applied entry.</exception>
    public ApplyResult Apply(long index, Term term, long stampUs, Command? command, ApplyEffects effects, long? unixMs = null) =>
        Apply(index, term, stampUs, command, change: null, effects, unixMs);

    /// <summary>Applies a log entry that changes the membership.</summary>
    /// <param name="command">
    /// The command that is stored in the context field of the change, or <see langword="null"/> if Raft created the
    /// entry to leave a joint configuration.
    /// </param>
    /// <param name="change">
    /// The membership change. The caller must apply the change to Raft if and only if this call sets
    /// <see cref="ApplyEffects.PeersChanged"/>.
    /// </param>
    /// <inheritdoc cref="Apply(long,Term,long,Command?,ApplyEffects,long?)"/>
    public ApplyResult Apply(
        long index, Term term, long stampUs, Command? command, ConfChangeV2? change, ApplyEffects effects, long? unixMs = null)
    {
        if (index != AppliedIndex + 1 || term < AppliedTerm || stampUs < 0)
        {
            throw new InvalidOperationException(
                $"Entry {index} of term {term} with timestamp {stampUs} cannot follow entry {AppliedIndex} of term {AppliedTerm}.");
        }

        AppliedIndex = index;
        AppliedTerm = term;
        if (stampUs > LogTimeUs)
            LogTimeUs = stampUs;

        if (command is not null)
            command = FeatureLevels.AsReadAt(FeatureLevel, command);

        long reportedMs = ReportedUnixMs(command, unixMs);
        NoteTimeOfDay(reportedMs);
        var context = new EntryApplyContext(PublicIndex, LogTimeUs, effects)
        {
            Level = FeatureLevel,
            UnixMs = UnixMs,
            Caller = CallerOf(command),
            ClientSessionId = HolderNotifier.ClientSessionOf(command),
        };
        SideEffectCounts before = SideEffectCounts.Of(effects);

        if (stampUs != 0)
            ExpireDueItems(context);

        ApplyResult result = ExecuteEntry(command, change, context);
        Grants.Serve(context);
        Config.CompactToLimits(LogTimeUs);
        Jobs.ExpireFailures(context);

        if (result.WaitIndex != 0)
            result = FinalIfEnded(result, effects, before.WaitsEnded);
        if (result.Result.Error == ErrorCode.Compacted)
            result = ExplainLostHistory(command, result);

        if (reportedMs > 0)
            _hash.Add(reportedMs);

        HashEntry(stampUs, command, result.Result);
        before.HashAllSince(effects, ref _hash);

        if (result.Result.Error == ErrorCode.RequestIdStale)
            return ResumeWait(command!) ?? result;

        return result;
    }

    /// <summary>Returns an entry's wall-clock time, or 0 if it has none or the feature level records none.</summary>
    private long ReportedUnixMs(Command? command, long? unixMs)
    {
        if (FeatureLevel < FeatureLevels.TimesOfDay)
            return 0;

        return unixMs ?? command?.UnixMs ?? 0;
    }

    private ApplyResult ExecuteEntry(Command? command, ConfChangeV2? change, in EntryApplyContext context)
    {
        if (change is not null)
            return ExecuteChange(command, change, context);

        return command is null ? new ApplyResult(Nothing, 0) : Execute(command, context);
    }

    /// <summary>Adds the reason to the result of a rollback that failed because old values were discarded.</summary>
    private ApplyResult ExplainLostHistory(Command? command, ApplyResult result)
    {
        if (command?.RollBackConfig is { } rollBack && ConfigCommands.DescribeLoss(rollBack) is { } loss)
            return result with { Message = loss };

        return result;
    }

    /// <summary>
    /// Handles a retry of an acquire request that is still waiting although its request ID has become stale. The retry
    /// is reported as queued, so that the request keeps its place in the queue (safety rule 16).
    /// </summary>
    /// <remarks>
    /// This method changes only the response. The replicated state and its hash still record the retry as rejected, as
    /// they do in every Coordinator version.
    /// </remarks>
    private ApplyResult? ResumeWait(Command command)
    {
        if (command.AcquireLock is not { } acquire)
            return null;
        if (Sessions.Find(command.SessionId)?.FindClaimByRequest(command.RequestId) is not { IsHeld: false } wait)
            return null;

        LockResource awaited = wait.Parts[0].Resource;
        bool isSameResource = awaited.Kind == acquire.Kind && awaited.Name == acquire.Name;
        return isSameResource ? StoredCommandResult.Queued.ToApplyResult(wait.Id) : null;
    }

    /// <summary>
    /// Updates the recorded wall-clock time from the time in a log entry. A slightly earlier time is ignored, because a
    /// new leader's clock can be a little behind. A much earlier time means that the clock was set back, and is
    /// accepted.
    /// </summary>
    private void NoteTimeOfDay(long reportedMs)
    {
        if (reportedMs is <= 0 or > StateSnapshotSerializer.MaxUnixMs)
            return;

        bool isSlightlyBehind = reportedMs <= UnixMs && UnixMs - reportedMs <= ClocksDifferMs;
        if (isSlightlyBehind)
            return;

        UnixMs = reportedMs;
        Config.History.BeginTimes(Revision, reportedMs);
    }

    /// <summary>
    /// Returns whether <paramref name="command"/> is a retry of a request that has a stored result or is still waiting.
    /// Applying it would then return <paramref name="result"/> and change nothing (safety rule 14). Cancellations are
    /// idempotent, so they have no stored results.
    /// </summary>
    public bool TryGetStoredResult(Command command, out ApplyResult result)
    {
        result = default;
        bool canHaveResult = command.RequestId != 0 && command.RequestId >= command.AnsweredBelow;
        if (!canHaveResult || Sessions.Find(command.SessionId) is not { } session)
            return false;
        if (!session.Requests.TryGet(command.RequestId, out RequestResultEntry stored))
            return false;
        if (!stored.Fingerprint.Matches(RequestFingerprint.Of(command)))
            return false;

        result = stored.Result.ToApplyResult(stored.WaitIndex);
        return true;
    }

    /// <summary>
    /// Returns whether a command is a retry of a known request. Applying such a command would only return the earlier
    /// result or <c>RequestIdStale</c>. After <c>RequestIdStale</c>, the original acquire request might still be
    /// waiting, and the caller must cancel that request (safety rule 16).
    /// </summary>
    internal bool KnowsRequestOf(Command command) =>
        command.RequestId < Sessions.Find(command.SessionId)?.Requests.AnsweredBelow || TryGetStoredResult(command, out _);

    /// <summary>
    /// Returns whether a command repeats the nonce of an existing session or lease. Applying such a command would only
    /// return that session or lease.
    /// </summary>
    internal bool KnowsNonceOf(Command command) => command switch
    {
        { CreateSession: { } create } => Sessions.FindRepeated(create) is not null,
        { AcquireLease: { } acquire } => Grants.Leases.FindRepeated(acquire) is not null,
        _ => false,
    };

    // Ends the sessions, waiting requests, leases and other items whose deadlines have passed. The items are processed
    // by deadline and then by ID. Freed resources are granted only after all expired items have ended (safety rule 17).
    private void ExpireDueItems(in EntryApplyContext context)
    {
        while (_deadlines.PeekDue(context.LogTimeUs) is { } item)
        {
            if (item is Session session)
                EndSession(session, SessionEndReason.Expired, context);
            else if (item is Job job)
                Jobs.EndReturn(job, context);
            else
                Grants.EndDue(item, context);
        }
    }

    private void EndSession(Session session, SessionEndReason reason, in EntryApplyContext context)
    {
        Grants.EndAllOf(session, reason, context);
        Jobs.EndAllOf(session, reason, context);
        DeleteKeysOf(session, context);
        Config.Staged.Remove(session.Id);
        Sessions.Remove(session);
        context.Effects.SessionsEnded.Add(new EndedSession(session.Id, reason));
    }

    private ApplyResult ExpireSession(ExpireSession expire, in EntryApplyContext context)
    {
        if (Sessions.Find(expire) is not { } session)
            return Reject(ErrorCode.SessionNotFound);

        EndSession(session, SessionEndReason.Expired, context);
        return new ApplyResult(new CommandResult { Outcome = Outcome.Done, SessionId = session.Id }, 0);
    }

    private ApplyResult Execute(Command command, in EntryApplyContext context)
    {
        // Validate the command again. The leader has already validated it, but the leader might run a different
        // Coordinator version, and the result must not depend on the leader's version.
        if (CommandRules.Check(command) is { } rejection)
            return Reject(rejection.Code, rejection.Message);
        if (context.Level < FeatureLevels.GuardedReleases && FeatureLevels.IsLargeTransaction(command))
            return Reject(ErrorCode.TooManyOperations);

        // This rejection is not stored, so that the silo can validate and propose the same request again.
        if (HasOutdatedValidation(command))
            return Reject(ErrorCode.ReleaseNotChecked, StaleSettingsValidationDetector.Outdated);

        return command.SessionId != 0 ? ExecuteInSession(command, context) : ExecuteWithoutSession(command, context);
    }

    /// <summary>Returns whether a new write was validated against settings that have changed since.</summary>
    private bool HasOutdatedValidation(Command command)
    {
        if (command.ValidationBasis is not { } basis || !ConfigCommands.Knows(command.OperationCase))
            return false;

        // A retry of an applied request gets its stored result (safety rule 14).
        return !KnowsRequestOf(command) && !StaleSettingsValidationDetector.IsCurrent(basis, Config);
    }

    private ApplyResult ExecuteWithoutSession(Command command, in EntryApplyContext context)
    {
        ErrorCode forbidden = FindForbidden(command);
        if (forbidden != ErrorCode.Ok)
            return Reject(forbidden);

        switch (command.OperationCase)
        {
            case Command.OperationOneofCase.PutAccessPolicy:
                return PutAccessPolicy(command, context);
            case Command.OperationOneofCase.CreateAccessToken:
                return CreateAccessToken(command, context);
            case Command.OperationOneofCase.EndAccessToken:
                return EndAccessToken(command, context);
            // Reject a request that reuses the nonce of another owner's session or lease. The caller must not receive
            // that session or lease, and two sessions or leases must not have the same nonce.
            case Command.OperationOneofCase.CreateSession
                when Sessions.FindRepeated(command.CreateSession) is { } known && !Access.IsOwn(known.Owner, command.Identity):
            case Command.OperationOneofCase.AcquireLease
                when Grants.Leases.FindRepeated(command.AcquireLease) is { } live && !Access.IsOwn(live.Lease!.Owner, command.Identity):
                return Reject(ErrorCode.RequestMismatch);
            case Command.OperationOneofCase.CreateSession:
                return CreateSession(command, context);
            case Command.OperationOneofCase.ExpireSession:
                return ExpireSession(command.ExpireSession, context);
            case Command.OperationOneofCase.KeepAlive:
                Sessions.KeepAlive(command.KeepAlive);
                if (context.Level >= FeatureLevels.LeasesKeptAlive)
                    Grants.KeepLeasesAlive(command.KeepAlive);

                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.RaiseFeatureLevel:
                FeatureLevel = Math.Max(FeatureLevel, command.RaiseFeatureLevel.Level);

                // The level determines which quotas the keys of rollouts count toward.
                Quotas.Restart(this);
                Jobs.NoteUpgrade(context);
                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.AdvanceTime:
            case Command.OperationOneofCase.CheckState:
                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.AcquireLease:
                return Grants.AcquireLease(command.AcquireLease, LeaseOwnerOf(command), context);
            case Command.OperationOneofCase.RenewLease when IsLeaseOfOther(command.RenewLease.Name, command.RenewLease.LeaseId, command):
            case Command.OperationOneofCase.ReleaseLease when IsLeaseOfOther(command.ReleaseLease.Name, command.ReleaseLease.LeaseId, command):
                return Reject(ErrorCode.LeaseNotFound);
            case Command.OperationOneofCase.RenewLease:
                return Grants.RenewLease(command.RenewLease, LeaseOwnerOf(command), context);
            case Command.OperationOneofCase.ReleaseLease:
                return Grants.ReleaseLease(command.ReleaseLease, context);
            case Command.OperationOneofCase.ForceRelease:
                return ForceRelease(command, context).ToApplyResult();
            case Command.OperationOneofCase.RequestRelease:
                return Grants.RequestReleaseOrReportLoss(command.RequestRelease, sessionId: 0, context).ToApplyResult();
            case Command.OperationOneofCase.RequestHandOver:
                return Grants.RequestHandOver(command.RequestHandOver, context).ToApplyResult();
            case Command.OperationOneofCase.SetSemaphoreLimit:
                return SetLimit(command, context).ToApplyResult();
            case Command.OperationOneofCase.ChangeJob:
                return ChangeJob(command, context).ToApplyResult();
            case Command.OperationOneofCase.EndHoldBack:
                return Recorded(Grants.EndGracePeriod(context), command, new AuditedChange("end-hold-back", ""), context).ToApplyResult();
            case Command.OperationOneofCase.ReportClocks:
                Grants.CreditElapsedTime(command.ReportClocks, context.LogTimeUs);
                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.ReportDatabaseRuns when command.ReportDatabaseRuns.Runs.Count == 0:
                Grants.AwaitFormerSessions(EntryApplyContext.After(context.LogTimeUs, command.ReportDatabaseRuns.GrantDelayUs), context.LogTimeUs);
                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.ReportDatabaseRuns:
                bool followsDataLoss = Grants.RequestGrace.EndUs != 0;
                if (DatabaseRuns.Record(command.ReportDatabaseRuns, Membership, Math.Max(PublicIndex, Revision), followsDataLoss) is { } target)
                    JumpTo(target);

                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.TrimRecords:
                Jobs.TrimFailures(command.TrimRecords.MaxBytes / 3, context);
                Grants.Ended.TrimTo(command.TrimRecords.MaxBytes - Jobs.Failures.MemoryBytes);
                if (command.TrimRecords is { RunsPerJob: > 0 } or { OutcomesPerJob: > 0 })
                    Jobs.TrimHistory(command.TrimRecords);

                return new ApplyResult(Nothing, 0);
            case Command.OperationOneofCase.ChangePeers:
                return Reject(ErrorCode.PeerChangeRefused, "Peers can be changed only by a membership entry.");
            case var operation when ConfigCommands.Knows(operation):
                return WithOperations(Configure(command, session: null, context).ToApplyResult());
            default:
                throw new InvalidOperationException($"The unknown operation {command.OperationCase} passed validation.");
        }
    }

    /// <summary>Gives the current entry a higher public index, and moves the revision there (safety rule 19).</summary>
    private void JumpTo(long target)
    {
        Skipped.Add(PublicIndex - 1, target, holds: default);
        IndexOffset = target - AppliedIndex;
        Config.SkipTo(target);
    }

    /// <summary>
    /// Executes a command in the session that it specifies. A session of another owner is reported as not found.
    /// Permissions are checked after retry detection, so a caller that has since lost a permission still gets the
    /// original result (safety rule 14).
    /// </summary>
    private ApplyResult ExecuteInSession(Command command, in EntryApplyContext context)
    {
        if (Sessions.Find(command.SessionId) is not { } session || !Access.IsOwn(session.Owner, command.Identity))
            return Reject(ErrorCode.SessionNotFound);

        if (command.Identity is not null)
            Quotas.ChangeOwner(session, session.Owner.AfterUseBy(Access.PrincipalOf(command.Identity)));

        ApplyResult result = WithOperations(ExecuteOnce(session, command, context));
        if (command.AcquireLock is not null && result.Result.Outcome == Outcome.Granted)
            result.Result.TtlUs = Sessions.CollectGrant(session, command.RequestId, context.LogTimeUs);

        return result;
    }

    private ApplyResult ExecuteChange(Command? command, ConfChangeV2 change, in EntryApplyContext context)
    {
        GroupMembership? next;
        var result = new ApplyResult(Nothing, 0);
        if (command is null)
        {
            next = MembershipChangeApplier.Apply(Membership, change);
        }
        else
        {
            if (CommandRules.Check(command) is { } rejection)
                return Reject(rejection.Code, rejection.Message);
            if (command.ChangePeers is null)
                return Reject(ErrorCode.InvalidRequest, "A membership entry must contain a membership change.");

            (next, StoredCommandResult changed, string? message) = MembershipChangeApplier.Apply(Membership, command.ChangePeers);
            result = changed.ToApplyResult();
            if (message is not null)
                result = result with { Message = message };
        }

        if (next is null)
            return result;

        Membership = next;
        MembershipNormalizer.AddTo(ref _hash, next);
        context.Effects.PeersChanged = true;
        return result;
    }

    // Executes a request only if it is new (safety rule 14). A retry gets its stored result. A request is rejected if
    // the client has already acknowledged its ID, or if the ID was used for a different operation.
    private ApplyResult ExecuteOnce(Session session, Command command, in EntryApplyContext context)
    {
        RequestResultTable requests = session.Requests;
        requests.Forget(command.AnsweredBelow);
        if (command.RequestId == 0)
            return ExecuteInSession(session, command, context).ToApplyResult(context.Index);
        if (command.RequestId < requests.AnsweredBelow)
            return Reject(ErrorCode.RequestIdStale);

        RequestFingerprint fingerprint = RequestFingerprint.Of(command);
        if (requests.TryGet(command.RequestId, out RequestResultEntry stored))
        {
            if (!stored.Fingerprint.Matches(fingerprint))
                return Reject(ErrorCode.RequestMismatch);

            // Some fields of the result are not stored in snapshots. Recompute them from the current state, so that all
            // replicas return the same result.
            bool isKept = session.FindClaimByRequest(command.RequestId) is { IsCacheable: true };
            PerResourceLockClaim? entered = stored.Result.Holds > 0 ? session.FindReentry(command.RequestId) : null;
            return LockTable.WithCurrentState(stored.Result with { IsCacheable = isKept }, entered, command.RequestId).ToApplyResult(stored.WaitIndex);
        }

        // CancelWait and EndSession store no result under their own request IDs, so the limit on open requests does not
        // apply to them. CancelWait stores its result under the ID of the canceled acquire request.
        bool isStored = command.OperationCase
            is not (Command.OperationOneofCase.CancelWait or Command.OperationOneofCase.EndSession);
        if (isStored && !Grants.HasRoomFor(command, fingerprint, session, context))
            return Reject(ErrorCode.TooManyOpenRequests);

        StoredCommandResult result = ExecuteInSession(session, command, context);
        if (isStored)
        {
            long waitIndex = result.Outcome == Outcome.Queued ? context.Index : 0;
            requests.Add(new RequestResultEntry(command.RequestId, fingerprint, result, waitIndex));
        }

        return result.ToApplyResult(context.Index);
    }

    private StoredCommandResult ExecuteInSession(Session session, Command command, in EntryApplyContext context)
    {
        // A permission error is stored like any other result. A late retry therefore gets the same error and is not
        // executed, even if the caller has regained the permission (safety rule 14).
        ErrorCode forbidden = FindForbidden(command);
        if (forbidden != ErrorCode.Ok)
            return StoredCommandResult.Rejected(forbidden);

        switch (command.OperationCase)
        {
            case Command.OperationOneofCase.EndSession:
                EndSession(session, SessionEndReason.Closed, context);
                return new StoredCommandResult(ErrorCode.Ok, Outcome.Done);
            case Command.OperationOneofCase.AcquireLock:
                return Acquire(session, command, context);
            case Command.OperationOneofCase.ReleaseLock:
                return Grants.Release(session, command.ReleaseLock, context);
            case Command.OperationOneofCase.CancelWait:
                return Grants.Cancel(session, command.CancelWait, context);
            case Command.OperationOneofCase.DowngradeLock:
                return Grants.Downgrade(session, command.DowngradeLock, context);
            case Command.OperationOneofCase.ForceRelease:
                return ForceRelease(command, context);
            case Command.OperationOneofCase.RequestRelease:
                return Grants.RequestReleaseOrReportLoss(command.RequestRelease, session.Id, context);
            case Command.OperationOneofCase.RequestHandOver:
                return Grants.RequestHandOver(command.RequestHandOver, context);
            case Command.OperationOneofCase.SetSemaphoreLimit:
                return SetLimit(command, context);
            case Command.OperationOneofCase.PutJob when command.PutJob.Unregister && !JobTable.Disables(command.PutJob, context):
                return Jobs.Unregister(session, command.PutJob.Name, context);
            case Command.OperationOneofCase.PutJob when command.PutJob.Report is not null:
                return Jobs.Report(command.PutJob, context);
            case Command.OperationOneofCase.PutJob:
                return PutJob(session, command, context);
            case Command.OperationOneofCase.ChangeJob:
                return ChangeJob(command, context);
            case Command.OperationOneofCase.Proclaim:
                return Grants.Proclaim(session, command.Proclaim);
            case Command.OperationOneofCase.HandOver:
                bool isByThirdParty = context.Level >= FeatureLevels.HandOverRequests && IsThirdPartyHandOver(command);
                return Grants.HandOver(session, command.HandOver, isByThirdParty, context);
            case var operation when ConfigCommands.Knows(operation):
                return Configure(command, session, context);
            default:
                throw new InvalidOperationException($"The unknown operation {command.OperationCase} passed validation.");
        }
    }

    private StoredCommandResult Acquire(Session session, Command command, in EntryApplyContext context)
    {
        AcquireLock acquire = command.AcquireLock;
        bool startsNewRun = acquire.Run is not null && !IsOwnRun(session, acquire);
        if (startsNewRun)
        {
            ErrorCode admission = Jobs.Admit(acquire, context);
            if (admission != ErrorCode.Ok)
                return StoredCommandResult.Rejected(admission);
        }

        StoredCommandResult result = Grants.Acquire(session, acquire, command.RequestId, context);
        if (acquire.Run is not null && result.Outcome == Outcome.Granted)
            Jobs.Start(acquire, result.Token, context);

        return result;
    }

    /// <summary>
    /// Returns whether the session already holds the lock for this job run. In that case, the session may have missed
    /// the original response, so it gets the "already held" result with the fencing token.
    /// </summary>
    private bool IsOwnRun(Session session, AcquireLock acquire) => Jobs.IsRunInProgress(acquire, out long token)
        && Grants.Find(HoldingKind.Lock, acquire.Name) is { } resource && session.FirstGrantOf(resource)?.Claim.Token == token;

    private StoredCommandResult PutJob(Session session, Command command, in EntryApplyContext context)
    {
        long versionBefore = Jobs.Find(command.PutJob.Name)?.Version ?? 0;
        StoredCommandResult result = command.PutJob.Unregister
            ? Jobs.PutDisabled(session, command.PutJob, context)
            : Jobs.Put(session, command.PutJob, context);
        return result.Token == versionBefore
            ? result
            : Recorded(result, command, new AuditedChange("schedule-job", command.PutJob.Name, versionBefore, result.Token), context);
    }

    private StoredCommandResult ChangeJob(Command command, in EntryApplyContext context)
    {
        ChangeJob change = command.ChangeJob;
        StoredCommandResult result = Jobs.Change(change, context);

        // A change that found no matching run has changed nothing, and is therefore not audited.
        if (change.Change is JobChange.StopRun or JobChange.DismissFailure or JobChange.CancelWaiting && result.Token == 0)
            return result;

        if (change.Change == JobChange.StopRun)
            Grants.RequestRelease(new RequestRelease { Name = change.Name, Token = result.Token }, context);

        return Recorded(result, command, new AuditedChange(ActionOf(change.Change), change.Name), context);
    }

    private static string ActionOf(JobChange change) => change switch
    {
        JobChange.Pause => "pause-job",
        JobChange.Resume => "resume-job",
        JobChange.RunNow or JobChange.RunWithArgument => "run-job",
        JobChange.Rerun => "rerun-job",
        JobChange.StopRun => "stop-job-run",
        JobChange.DismissFailure => "dismiss-job-failure",
        JobChange.CancelWaiting => "cancel-job-runs",
        _ => "remove-job",
    };

    private StoredCommandResult ForceRelease(Command command, in EntryApplyContext context)
    {
        StoredCommandResult result = Grants.ForceRelease(command.ForceRelease, command.Caller, ForcedReleases, context);
        if (result.Error != ErrorCode.Ok)
            return result;

        var change = new AuditedChange("force-release", command.ForceRelease.Name);
        if (context.Level < FeatureLevels.TimesOfDay)
            return Recorded(result, command, change, context);

        // Write one audit record for each released grant. The record's OldVersion field contains the ID of the affected
        // session, or the fencing token if the grant was a lease.
        foreach (ForcedReleaseRecord forced in ForcedReleases.OfEntry(context.Index))
            Record(command, change with { OldVersion = forced.SessionId != 0 ? forced.SessionId : forced.Token }, context);

        return result;
    }

    private StoredCommandResult SetLimit(Command command, in EntryApplyContext context) => Recorded(
        Grants.SetLimit(command.SetSemaphoreLimit, context), command,
        new AuditedChange("set-limit", command.SetSemaphoreLimit.Name, NewVersion: command.SetSemaphoreLimit.Limit), context);

    private StoredCommandResult Configure(Command command, Session? session, in EntryApplyContext context)
    {
        long revisionBefore = Revision;
        StoredCommandResult result = ConfigCommands.Execute(command, session, WithAuthor(context, command.Identity, ClientOf(command, context)));
        if (result.Error != ErrorCode.Ok)
            return result;

        if (command.SecretPrefixes is { } secrets && context.Level >= FeatureLevels.SettingsArchive)
            Config.Archive.AddSecretPrefixes(secrets.Prefixes, secrets.KeyId);

        if (command.SecretPrefixes is { GeneratedKeys: { Count: > 0 } keys } && context.Level >= FeatureLevels.GeneratedKeys)
            Config.Archive.Secrets.AddGeneratedKeys(keys);

        if (command.CompactConfig is { Key.Length: > 0 } erase && context.Level >= FeatureLevels.StoragePurges)
        {
            ErasedIndex = AppliedIndex;
            Skipped.AddErasure(context.Index, new GracePeriod(erase.LockGraceUs, erase.LeaseGraceUs));
        }

        if (IsRecorded(context))
            RecordConfiguration(command, revisionBefore, context);

        return result;
    }

    // Adds the results of a transaction's individual operations. Only the first response includes them, because the
    // results that are stored for retries never contain values (safety rule 14).
    private ApplyResult WithOperations(ApplyResult result)
    {
        if (ConfigCommands.TakeOperations() is { Count: > 0 } operations)
            result.Result.Operations.AddRange(operations);
        return result;
    }

    // One log entry can queue an acquire request and then grant it, if that entry also ended the previous holder's
    // grant. In that case, return the grant as the result. ApplyEffects.WaitsEnded also lists the request.
    private static ApplyResult FinalIfEnded(ApplyResult queued, ApplyEffects effects, int waitsBefore)
    {
        for (int i = waitsBefore; i < effects.WaitsEnded.Count; i++)
        {
            if (effects.WaitsEnded[i].EntryIndex == queued.WaitIndex)
                return FinalResult(effects.WaitsEnded[i].Result);
        }

        return queued;
    }

    private static ApplyResult FinalResult(CommandResult result) =>
        new(result, 0, result.Error == ErrorCode.Ok ? null : ErrorText.Of(result.Error));

    private static ApplyResult Reject(ErrorCode code, string? message = null) =>
        new(new CommandResult { Error = code }, 0, message ?? ErrorText.Of(code));

    private void HashEntry(long stampUs, Command? command, CommandResult result)
    {
        _hash.Add(PublicIndex);
        _hash.Add(AppliedTerm.Value);
        _hash.Add(stampUs);
        if (command is not null)
        {
            RequestFingerprint fingerprint = RequestFingerprint.Of(command);
            _hash.Add(((long)fingerprint.Kind << 32) ^ command.RequestId);
            _hash.Add(fingerprint.NameHash);
            _hash.Add(command.SessionId);
            if (command.OperationCase == Command.OperationOneofCase.KeepAlive)
                HashKeepAlive(command.KeepAlive);
            else if (ConfigCommands.Knows(command.OperationCase))
                ConfigCommandHasher.Add(ref _hash, command);
            else
                HashGroupCommand(command);
        }

        HashResult(result);
    }

    private void HashGroupCommand(Command command)
    {
        switch (command.OperationCase)
        {
            case Command.OperationOneofCase.RaiseFeatureLevel:
                _hash.Add((long)command.RaiseFeatureLevel.Level);
                break;
            case Command.OperationOneofCase.CheckState:
                _hash.Add(command.CheckState.VerifiedIndex);
                _hash.Add(command.CheckState.VerifiedHash);
                break;
            case Command.OperationOneofCase.SetSemaphoreLimit:
                _hash.Add((long)command.SetSemaphoreLimit.Limit);
                break;
            case Command.OperationOneofCase.PutAccessPolicy:
                _hash.Add(command.PutAccessPolicy.Policy.Version);
                break;
        }
    }

    private void HashKeepAlive(KeepAlive keepAlive)
    {
        _hash.Add(keepAlive.AsOfUs);
        foreach (long sessionId in keepAlive.SessionIds)
            _hash.Add(sessionId);
    }

    private void HashResult(CommandResult result) => result.AddTo(ref _hash);
}
