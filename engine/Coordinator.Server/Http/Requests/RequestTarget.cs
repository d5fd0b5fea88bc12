using Coordinator.Contracts;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Server.Http;

/// <summary>The path and query of a request, parsed from its raw target.</summary>
/// <remarks>
/// ASP.NET Core's own path collapses "a/../b" and decodes some escapes, both of which would change names. The segments
/// are exactly the text that was sent between the slashes, after the path base.
/// </remarks>
internal sealed class RequestTarget
{
    private readonly PathString _pathBase;

    private RequestTarget(string[] segments, string query, PathString pathBase)
    {
        Segments = segments;
        Query = query;
        _pathBase = pathBase;
    }

    /// <summary>The path segments, still percent-encoded.</summary>
    public string[] Segments { get; }

    /// <summary>The query string, still percent-encoded and without the question mark.</summary>
    public string Query { get; }

    /// <summary>
    /// Returns the request's target. It is parsed on first use and cached until the request is mapped to another
    /// branch.
    /// </summary>
    public static RequestTarget Of(HttpContext context)
    {
        PathString pathBase = context.Request.PathBase;
        if (context.Features.Get<RequestTarget>() is { } known && known._pathBase == pathBase)
            return known;
        RequestTarget target = Parse(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget, pathBase);
        context.Features.Set(target);
        return target;
    }

    /// <summary>
    /// Decodes a resource name from path segments. A slash in the name can be literal or encoded as %2F.
    /// </summary>
    /// <returns>Null if the name is valid, otherwise the error.</returns>
    public static RequestRefusal? ReadName(ReadOnlySpan<string> segments, out string name)
    {
        name = PercentEncoding.Decode(string.Join('/', segments!)) ?? "";
        if (name.Length == 0 && !segments.IsEmpty && segments is not [""])
            return new RequestRefusal(ErrorCode.InvalidName, "The name in the path is not valid percent-encoded UTF-8.");
        return ResourceName.Problem(name) is { } problem ? new RequestRefusal(ErrorCode.InvalidName, problem) : null;
    }

    private static RequestTarget Parse(ReadOnlySpan<char> raw, PathString pathBase)
    {
        int question = raw.IndexOf('?');
        string query = question < 0 ? "" : raw[(question + 1)..].ToString();
        ReadOnlySpan<char> path = PathOf(question < 0 ? raw : raw[..question]);
        string[] segments = path.StartsWith("/") ? path[1..].ToString().Split('/') : [path.ToString()];
        return new RequestTarget(Behind(pathBase, segments), query, pathBase);
    }

    /// <summary>
    /// Removes the path base from the segments. The target may contain only the end of the base, if a proxy stripped
    /// the first segments and the application restored them in the path base.
    /// </summary>
    /// <returns>
    /// The remaining segments, or all segments if no part of the base matches, in which case no route matches either.
    /// </returns>
    private static string[] Behind(PathString pathBase, string[] segments)
    {
        if (!pathBase.HasValue)
            return segments;
        string[] before = pathBase.Value.Trim('/').Split('/');
        for (; before.Length > 0; before = before[1..])
        {
            if (segments.Length >= before.Length && before.Zip(segments).All(
                pair => string.Equals(pair.First, PercentEncoding.Decode(pair.Second), StringComparison.OrdinalIgnoreCase)))
            {
                return segments[before.Length..];
            }
        }
        return segments;
    }

    // A proxy sends the target in absolute form, "http://host/path". Kestrel has already compared the host with the
    // Host header.
    private static ReadOnlySpan<char> PathOf(ReadOnlySpan<char> target)
    {
        int scheme = target.IndexOf("://");
        if (target.StartsWith("/") || scheme < 0)
            return target;
        ReadOnlySpan<char> rest = target[(scheme + 3)..];
        int slash = rest.IndexOf('/');
        return slash < 0 ? "/" : rest[slash..];
    }
}
