using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Rights, as they are at the entry's place in the log (rule 28). What a policy takes away ends with the entry that brings it: a
/// session, a wait, a holding.
/// </summary>
public sealed partial class CoordinationState
{
    internal AccessControl Access { get; }

    internal QuotaLedger Quotas { get; } = new();

    internal AccessTokenTable AccessTokens { get; } = new();

    internal AuditLog Audit { get; } = new();

    /// <summary>With the rights of this place in the log, whatever they were when the command was proposed (rule 28).</summary>
    private ErrorCode FindForbidden(Command command) => AccessChecks.Check(Access, command);

    /// <summary>Before the group's level knows rights, an identity is only a name.</summary>
    private Principal OwnerOf(Command command) => command.Identity is not null
        ? Access.PrincipalOf(command.Identity)
        : Access.PrincipalOf(command.Caller, [], isOperator: false);

    /// <summary>Without a policy nobody has to say who he is: then who writes without a name is not remembered.</summary>
    private Principal? CallerOf(Command? command) =>
        FeatureLevel >= FeatureLevels.Quotas && command is not null && (Access.IsEnabled || command.Identity is { Name.Length: > 0 })
            ? Access.PrincipalOf(command.Identity)
            : null;

    private ApplyResult CreateSession(Command command, in ApplyContext context)
    {
        Principal owner = OwnerOf(command);
        if (Quotas.Binds(context.Caller) && Sessions.FindRepeated(command.CreateSession) is null && FindExceededBySession(owner) is { } exceeded)
            return OperationResult.Exceeds(exceeded).ToApplyResult();
        CommandResult created = Sessions.Create(command, owner, context);
        return created.Error == ErrorCode.Ok ? new ApplyResult(created, 0) : Refuse(created.Error);
    }

    private ExceededQuota? FindExceededBySession(Principal owner) => Quotas.FindExceeded(owner, quotas => quotas.CountSession(owner, 1));

    /// <summary>Before the group's level knows rights, snapshots have no owners of leases: then a lease is nobody's on all replicas (rule 25).</summary>
    private Principal LeaseOwnerOf(Command command) =>
        FeatureLevel >= FeatureLevels.AccessRights ? OwnerOf(command) : Access.PrincipalOf(identity: null);

    private ApplyResult PutAccessPolicy(Command command, in ApplyContext context)
    {
        PutAccessPolicy put = command.PutAccessPolicy;
        long before = Access.Policy.Version;
        if (put.HasExpectedVersion && put.ExpectedVersion != before)
            return Refuse(ErrorCode.ConditionFailed, $"The access policy is at version {before}, not {put.ExpectedVersion}.");
        // Of another group, which has decided on it: a repeat, or one that a later policy has overtaken.
        if (put.Policy.Version != 0 && put.Policy.Version <= before)
        {
            return put.Policy.Equals(Access.Policy)
                ? new ApplyResult(new CommandResult { Outcome = Outcome.Done, Version = before }, 0)
                : new ApplyResult(
                    new CommandResult { Error = ErrorCode.ConditionFailed, Version = before }, 0,
                    $"The access policy is at version {before} already: another one than this, which is to be version {put.Policy.Version}.");
        }
        AccessPolicy policy = put.Policy.Clone();
        policy.Version = Math.Max(put.Policy.Version, before + 1);
        var next = new AccessControl(Settings.OperatorsAdminister);
        next.Replace(policy);
        if (!next.MayAdminister(command.Identity))
        {
            string remedy = policy.Enabled ? "bind that identity to a role with the permission administer, or use" : "while none is enabled that takes";
            return Refuse(
                ErrorCode.InvalidRequest,
                $"With this policy \"{command.Identity?.Name}\", who brings it, could not change it again: {remedy} the operator's token, "
                + "which is in the silo's data folder.");
        }
        // That nobody is asked any more is a change to be noted too; and it comes before what it ends.
        if (policy.Enabled || IsRecorded(context))
            Audit.Add(command.Identity, "", new AuditedChange("access-policy", "", before, policy.Version), context, policy.AuditKept);
        Access.Replace(policy);
        Quotas.Restart(this);
        if (policy.Enabled)
            EndWhatIsForbidden(context);
        context.Effects.AccessChanged = true;
        return new ApplyResult(new CommandResult { Outcome = Outcome.Done, Version = policy.Version }, 0);
    }

    private ApplyResult CreateAccessToken(Command command, in ApplyContext context)
    {
        OperationResult result = AccessTokens.Create(command.CreateAccessToken, command.Caller, context);
        if (result.Error == ErrorCode.Ok && result.Token == context.Index)
            Record(command, new AuditedChange("create-token", command.CreateAccessToken.Identity, NewVersion: result.Token), context);
        return result.ToApplyResult();
    }

    private ApplyResult EndAccessToken(Command command, in ApplyContext context)
    {
        OperationResult result = AccessTokens.End(command.EndAccessToken.TokenId, out AccessToken? ended);
        if (ended is not null)
            Record(command, new AuditedChange("end-token", ended.Identity, OldVersion: ended.Id), context);
        return result.ToApplyResult();
    }

    private void EndWhatIsForbidden(in ApplyContext context)
    {
        var sessions = new List<Session>(Sessions.Count);
        foreach (Session session in Sessions.ById.All())
            sessions.Add(session);
        foreach (Session session in sessions)
        {
            if (Access.MayHaveSession(session.Owner))
                EndForbidden(session, context);
            else
                EndSession(session, SessionEndReason.Revoked, context);
        }
        Holdings.EndForbiddenLeases(Access, context);
    }

    private void EndForbidden(Session session, in ApplyContext context)
    {
        Holdings.EndForbidden(session, Access, context);
        Jobs.EndForbidden(session, Access, context);
    }

    /// <summary>Whether the command, applied now, would renew a lease.</summary>
    internal bool Renews(Command command) => command.RenewLease is { } renew
        && Holdings.FindLease(renew.Name, renew.LeaseId) is not null && !IsLeaseOfOther(renew.Name, renew.LeaseId, command);

    /// <summary>
    /// Whether the command, applied now, would renew a lease of its very caller. An entry that names nobody may do that in its place: if he
    /// loses his right before, the lease ends (rule 28).
    /// </summary>
    internal bool OnlyExtends(Command command) => command is { RenewLease: { } renew, SessionId: 0, RequestId: 0 }
        && Holdings.FindLease(renew.Name, renew.LeaseId)?.Lease!.Owner is { } owner
        && (command.Identity is { } who ? owner.Name == who.Name && owner.Is(who.Groups, who.Operator) : owner.Name == command.Caller && owner.Is([], false))
        && FindForbidden(command) == ErrorCode.Ok;

    /// <summary>Of such a command, when the entry in its place has just been applied.</summary>
    internal CommandResult ResultOfShared(Command renewal) =>
        FindForbidden(renewal) is not ErrorCode.Ok and var forbidden ? new CommandResult { Error = forbidden }
        : Renews(renewal) ? Holdings.ResultOfKeptAlive(renewal.RenewLease)
        : new CommandResult { Error = ErrorCode.LeaseNotFound };

    /// <summary>Whether the lease is somebody else's; to that one it is as if it were not there.</summary>
    private bool IsLeaseOfOther(string name, long leaseId, Command command) =>
        Holdings.FindLease(name, leaseId) is { } lease && !Access.IsOwn(lease.Lease!.Owner, command.Identity);

    private OperationResult Recorded(OperationResult result, Command command, AuditedChange change, in ApplyContext context)
    {
        if (result.Error == ErrorCode.Ok)
            Record(command, change, context);
        return result;
    }

    /// <summary>Below feature level 10 only while a policy is enabled.</summary>
    private bool IsRecorded(in ApplyContext context) => Access.IsEnabled || context.Level >= FeatureLevels.TimesOfDay;

    /// <summary>The keys that were bound to a session, and end with it.</summary>
    private void RecordKeysOf(Session session, long revisionBefore, in ApplyContext context)
    {
        if (Revision != revisionBefore && IsRecorded(context))
            RecordKeys(new Identity { Name = session.Owner.Name, Operator = session.Owner.IsOperator }, session, revisionBefore, context);
    }

    /// <summary>What was changed in the configuration: a record for each key.</summary>
    private void RecordKeys(Identity? who, Session? session, long revisionBefore, in ApplyContext context)
    {
        for (int i = Config.History.FirstAbove(revisionBefore); i < Config.History.Count; i++)
        {
            ConfigChange change = Config.History[i];
            Audit.Add(
                who, session?.Metadata ?? "",
                new AuditedChange(change.After is null ? "delete" : "put", change.Key, change.Before?.Version ?? 0, change.After?.Version ?? 0),
                context, Access.Policy.AuditKept);
        }
    }

    private void Record(Command command, AuditedChange change, in ApplyContext context)
    {
        if (IsRecorded(context))
            Audit.Add(command.Identity, Sessions.Find(command.SessionId)?.Metadata ?? "", change, context, Access.Policy.AuditKept);
    }
}
