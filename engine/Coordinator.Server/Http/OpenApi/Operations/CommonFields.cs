using Coordinator.Contracts;
using static Coordinator.Contracts.ErrorCode;
using static Coordinator.Server.Http.ApiField;

namespace Coordinator.Server.Http;

/// <summary>The request fields that many routes share.</summary>
internal static class CommonFields
{
    public static readonly ApiField Group = Number("group", "The Raft group, if no name in the request selects it.", min: 0);
    public static readonly ApiField Prefix = Text("prefix", "Selects the names that start with this text.");
    public static readonly ApiField Limit = Number("limit", "The maximum number of items.", max: Limits.PageItemsMax);
    public static readonly ApiField After = Text("after", "The previous page's \"next\" value if it has one, otherwise its last name.");
    public static readonly ApiField AfterNumber = Number("after", "The last number of the previous page.", min: 0);
    public static readonly ApiField Nonce = Uuid("nonce", "Makes the request safe to retry.");
    public static readonly ApiField Token = Number("token", "Selects a grant by its fencing token.");
    public static readonly ApiField LastEventId = Text("Last-Event-ID", "Resumes a stream after this event.").InHeader();

    public static readonly ApiField Ttl = Seconds("ttlSeconds", "The time to live without a renewal.", Limits.TtlMin, Limits.TtlMax).Required() with
    {
        Errors = [InvalidTtl],
    };

    /// <summary>The fields of <see cref="HttpQueries"/>.</summary>
    public static readonly ApiField[] Read =
    [
        Choice("consistency", "A serializable read uses the server's local state.", "linearizable", "serializable"), Group,
        Number(HttpResponses.IndexHeader, "Excludes state that is older than this log index.", min: 0).InHeader(),
    ];

    /// <summary>The fields of a listing that is ordered by name.</summary>
    public static readonly ApiField[] Listing = [Prefix, After, Limit, .. Read];

    private static readonly ApiField SessionId = Id("sessionId", "The session.") with { Errors = [SessionNotFound] };

    private static readonly ApiField[] Repeat =
    [
        Number("requestId", "Numbers the session's commands. A repeated number returns the first result.") with
        {
            Errors = [RequestIdStale, RequestMismatch, TooManyOpenRequests],
        },
        Number("answeredBelow", "Confirms the responses below this request ID."),
    ];

    /// <summary>The fields of a command that requires a session.</summary>
    public static readonly ApiField[] InSession = [SessionId.Required(), .. Repeat];

    /// <summary>The fields of a command that needs a session only to deduplicate retries.</summary>
    public static readonly ApiField[] OptionalSession = [SessionId, .. Repeat];
}
