namespace Coordinator.Contracts;

/// <summary>What must hold of a query whatever the state; see <see cref="CommandRules"/>.</summary>
public static class QueryRules
{
    /// <summary>Null when <paramref name="query"/> can be answered; otherwise why not.</summary>
    public static (ErrorCode Code, string Message)? Check(Query query) => query.SeenIndex < 0
        ? (ErrorCode.InvalidRequest, "The index that was seen may not be negative.")
        : AccessRules.Check(query.Identity) ?? CheckQuery(query);

    private static (ErrorCode Code, string Message)? CheckQuery(Query query) => query.QueryCase switch
    {
        Query.QueryOneofCase.GetConfig =>
            CheckName(query.GetConfig.Key) ?? CheckRevision(query.GetConfig.Revision),
        Query.QueryOneofCase.GetLock => HoldingRules.CheckKind(query.GetLock.Kind) ?? CheckName(query.GetLock.Name),
        Query.QueryOneofCase.GetSession => CheckSession(query.GetSession.SessionId),
        Query.QueryOneofCase.ListConfig =>
            CheckPage(query.ListConfig.Prefix, query.ListConfig.AfterKey, query.ListConfig.Limit)
            ?? CheckRevision(query.ListConfig.Revision),
        Query.QueryOneofCase.ListLocks =>
            HoldingRules.CheckKind(query.ListLocks.Kind)
            ?? CheckPage(query.ListLocks.Prefix, query.ListLocks.AfterName, query.ListLocks.Limit),
        Query.QueryOneofCase.ListSessions =>
            CheckSession(query.ListSessions.AfterSessionId) ?? CheckPage("", "", query.ListSessions.Limit),
        Query.QueryOneofCase.GetWait => CheckWait(query.GetWait),
        Query.QueryOneofCase.ListForcedReleases =>
            CheckForcedReleases(query.ListForcedReleases) ?? CheckPage("", "", query.ListForcedReleases.Limit),
        Query.QueryOneofCase.FindHoldings => CheckSearch(query.FindHoldings),
        Query.QueryOneofCase.FindKeys => CheckSearch(query.FindKeys),
        Query.QueryOneofCase.ListPastHoldings => CheckPastHoldings(query.ListPastHoldings),
        Query.QueryOneofCase.FindRevision =>
            CheckTimes(query.FindRevision.UnixMs, 0) ?? CheckPage(query.FindRevision.Prefix, "", 0),
        Query.QueryOneofCase.GetAccessPolicy => null,
        Query.QueryOneofCase.ListAccessTokens =>
            CheckNumber(query.ListAccessTokens.AfterTokenId) ?? CheckPage("", "", query.ListAccessTokens.Limit),
        Query.QueryOneofCase.FindAccessToken => query.FindAccessToken.Hash.Length == AccessRules.HashBytes
            ? null
            : (ErrorCode.InvalidRequest, $"A token's hash has {AccessRules.HashBytes} bytes."),
        Query.QueryOneofCase.CheckAccess => CheckAccess(query.CheckAccess),
        Query.QueryOneofCase.ListAudit => CheckNumber(query.ListAudit.AfterNumber)
            ?? CheckTimes(query.ListAudit.FromUnixMs, query.ListAudit.ToUnixMs)
            ?? CheckPage(query.ListAudit.Prefix, "", query.ListAudit.Limit),
        Query.QueryOneofCase.ListQuotas => ResourceName.LabelProblem(query.ListQuotas.AfterIdentity) is { } problem
            ? (ErrorCode.InvalidRequest, $"The identity after which a page begins: {problem}")
            : CheckPage("", "", query.ListQuotas.Limit),
        Query.QueryOneofCase.ListJobs => CheckJobs(query.ListJobs),
        _ => (ErrorCode.InvalidRequest, "The query asks for nothing that this version knows."),
    };

    /// <summary>How many items a page holds when <paramref name="limit"/> are asked for; 0: as many as may be.</summary>
    public static int PageItems(int limit) => limit == 0 ? Limits.PageItemsMax : Math.Min(limit, Limits.PageItemsMax);

    private static (ErrorCode, string)? CheckAccess(CheckAccess check) =>
        !Enum.IsDefined(check.Permission) || !Enum.IsDefined(check.Kind)
            ? (ErrorCode.InvalidRequest, "There is no such permission, or no such kind of resource.")
            : ResourceName.PrefixProblem(check.Prefix) is { } problem ? (ErrorCode.InvalidName, problem) : null;

    private static (ErrorCode, string)? CheckJobs(ListJobs list) =>
        list.Runs < 0 ? (ErrorCode.InvalidRequest, $"{list.Runs} past runs are none: the number may not be negative.")
        : list.Name.Length == 0 ? CheckPage(list.Prefix, list.AfterName, list.Limit)
        : list.Prefix.Length + list.AfterName.Length > 0 ? (ErrorCode.InvalidRequest, "One job is asked for by its name alone.")
        : CheckName(list.Name);

    private static (ErrorCode, string)? CheckNumber(long number) =>
        number < 0 ? (ErrorCode.InvalidRequest, "The number after which a page begins may not be negative.") : null;

    private static (ErrorCode, string)? CheckTimes(long fromMs, long toMs) =>
        fromMs < 0 || toMs < 0 ? (ErrorCode.InvalidRequest, "A time of day is after 1970.") : null;

    private static (ErrorCode, string)? CheckPastHoldings(ListPastHoldings list) =>
        HoldingRules.CheckKind(list.Kind) ?? CheckNumber(list.BeforeNumber) ?? CheckTimes(list.FromUnixMs, list.ToUnixMs)
        ?? CheckPage(list.Prefix, "", list.Limit)
        ?? (list.Name.Length == 0 ? null
            : list.Prefix.Length > 0 ? (ErrorCode.InvalidRequest, "Either of one name, or of all that begin with a prefix.")
            : CheckName(list.Name));

    private static (ErrorCode, string)? CheckWait(GetWait wait) =>
        wait.SessionId <= 0 || wait.RequestId < 0 || wait.EntryIndex < 0 || (wait.RequestId == 0) == (wait.EntryIndex == 0)
            ? (ErrorCode.InvalidRequest, "A wait is named by its session, and either by its request id or by the index of its entry.")
            : null;

    private static (ErrorCode, string)? CheckForcedReleases(ListForcedReleases list) =>
        list.AfterNumber < 0 ? (ErrorCode.InvalidRequest, "The number of a forced release may not be negative.") : null;

    private static (ErrorCode, string)? CheckSearch(FindHoldings find) =>
        HoldingRules.CheckKind(find.Kind) ?? HoldingRules.CheckKind(find.AfterKind)
        ?? CheckPage(find.Prefix, find.AfterName, find.Limit) ?? CheckText(find.Text);

    private static (ErrorCode, string)? CheckSearch(FindKeys find) =>
        CheckPage(find.Prefix, find.AfterKey, find.Limit) ?? CheckText(find.Text)
        ?? (find is { Folders: true, Text.Length: > 0 } ? (ErrorCode.InvalidRequest, "A text is looked for in keys, not in folders.") : null);

    private static (ErrorCode, string)? CheckText(string text) =>
        ResourceName.LabelProblem(text) is { } problem ? (ErrorCode.InvalidRequest, problem) : null;

    private static (ErrorCode, string)? CheckPage(string prefix, string after, int limit)
    {
        if (limit < 0)
            return (ErrorCode.InvalidRequest, $"A page of {limit} items is no page: the limit may not be negative.");
        string? problem = ResourceName.PrefixProblem(prefix) ?? ResourceName.PrefixProblem(after);
        return problem is null ? null : (ErrorCode.InvalidName, problem);
    }

    private static (ErrorCode, string)? CheckName(string name) =>
        ResourceName.Problem(name) is { } problem ? (ErrorCode.InvalidName, problem) : null;

    private static (ErrorCode, string)? CheckRevision(long revision) =>
        revision < 0 ? (ErrorCode.InvalidRequest, "A revision may not be negative.") : null;

    private static (ErrorCode, string)? CheckSession(long sessionId) =>
        sessionId < 0 ? (ErrorCode.InvalidRequest, "A session id may not be negative.") : null;
}
