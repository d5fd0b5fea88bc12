using System.Globalization;
using Coordinator.Contracts;
using Coordinator.Silo.Access;

namespace Coordinator.Silo.Http;

/// <summary>
/// What a request about earlier settings means by "revision" or "at". A time becomes the revision that was in force then, and a header of the
/// answer says which one that was.
/// </summary>
internal static class AtRevision
{
    public const string Header = "X-Coordinator-At-Revision";

    /// <param name="prefix">Of the keys that it is about.</param>
    /// <param name="isKey">It is about this one alone, which says its group.</param>
    /// <returns>0: neither is named. Null: it was refused; the refusal has been written then.</returns>
    public static async Task<long?> ReadAsync(HttpContext context, CheckedGateway gateway, RequestFields fields, string prefix, bool isKey = false)
    {
        bool isBoth = fields.Has("at") && fields.Has("revision");
        long revision = fields.PositiveNumber("revision");
        long unixMs = fields.UnixMilliseconds("at");
        if (isBoth)
            fields.Refuse(ErrorCode.InvalidRequest, "Either \"revision\" or \"at\", not both.");
        if (unixMs == 0)
            return revision;
        fields.ReadGroup(gateway.Groups);
        Query query = new() { FindRevision = new FindRevision { UnixMs = unixMs, Prefix = prefix } };
        int? group = isKey ? GroupOfName.Of(prefix, gateway.Groups) : fields.RequestedGroup;
        QueryAnswer answer = await gateway.QueryAsync(group, query, InterfaceServices.CallerOf(context), context.RequestAborted);
        if (answer.Error != ErrorCode.Ok)
        {
            await Problems.WriteAsync(context, answer.Error, ErrorText.WithOldestTime(answer), answer.LeaderHint);
            return null;
        }
        Answers.SetHeader(context, Header, answer.Revision);
        return answer.Revision;
    }

    public static string TextOf(long unixMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString("yyyy-MM-ddTHH:mm:ss.fffzzz", CultureInfo.InvariantCulture);
}
