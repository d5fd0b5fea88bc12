using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace Coordinator.Silo.Http;

/// <summary>Makes ETags of revisions, and answers 304 Not Modified to a client that has the current one.</summary>
internal static class EntityTag
{
    /// <summary>For one key: changes whenever its value or type does.</summary>
    public static string OfKey(long modifyRevision) => $"\"{modifyRevision}\"";

    /// <summary>For a listing: any change in the group changes it, whether the listing shows it or not.</summary>
    public static string OfListing(long revision) => $"W/\"{revision}\"";

    /// <summary>Sets the ETag header, and answers 304 if the client has that version.</summary>
    /// <returns>False: the answer has to be written.</returns>
    public static bool TryAnswerNotModified(HttpContext context, string tag)
    {
        context.Response.Headers.ETag = tag;
        if (!IsIn(context.Request.Headers.IfNoneMatch, tag))
            return false;
        Answers.SetSecurityHeaders(context.Response.Headers);
        context.Response.StatusCode = StatusCodes.Status304NotModified;
        return true;
    }

    // If-None-Match compares weakly (RFC 9110): "W/" makes no difference. A malformed list matches nothing.
    private static bool IsIn(StringValues header, string tag)
    {
        EntityTagHeaderValue own = EntityTagHeaderValue.Parse(tag);
        return EntityTagHeaderValue.TryParseList(header, out IList<EntityTagHeaderValue>? known)
            && known.Any(one => one.Equals(EntityTagHeaderValue.Any) || one.Compare(own, useStrongComparison: false));
    }
}
