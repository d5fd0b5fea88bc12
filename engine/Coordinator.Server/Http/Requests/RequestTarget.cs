using Coordinator.Contracts;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Silo.Http;

/// <summary>
/// What a request line asks for, read from its raw target: ASP.NET's own path has "a/../b" collapsed and some escapes
/// decoded, and both would change names. Invariant: the segments are exactly what was sent between the slashes, behind the path that
/// the interfaces were mapped to.
/// </summary>
internal sealed class RequestTarget
{
    private readonly PathString _pathBase;

    private RequestTarget(string[] segments, string query, PathString pathBase)
    {
        Segments = segments;
        Query = query;
        _pathBase = pathBase;
    }

    /// <summary>Still encoded.</summary>
    public string[] Segments { get; }

    /// <summary>Still encoded, without the question mark.</summary>
    public string Query { get; }

    /// <summary>Parsed when it is first asked for, and kept with the request as long as that is not mapped to another branch.</summary>
    public static RequestTarget Of(HttpContext context)
    {
        PathString pathBase = context.Request.PathBase;
        if (context.Features.Get<RequestTarget>() is { } known && known._pathBase == pathBase)
            return known;
        RequestTarget target = Parse(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget, pathBase);
        context.Features.Set(target);
        return target;
    }

    /// <summary>The name that some segments spell, with '/' between them, plain or as %2F.</summary>
    /// <returns>Null if it is valid, otherwise why not.</returns>
    public static RequestRefusal? ReadName(ReadOnlySpan<string> segments, out string name)
    {
        name = PercentEncoding.Decode(string.Join('/', segments!)) ?? "";
        if (name.Length == 0 && !segments.IsEmpty && segments is not [""])
            return new RequestRefusal(ErrorCode.InvalidName, "The name in the path is not percent-encoded UTF-8.");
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

    /// <summary>A proxy may have taken off the base's first segments, and the application have put them back there alone.</summary>
    /// <returns>All of them, if they don't begin with the base or its end: then they are no path of ours.</returns>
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

    // A proxy's form of the target is "http://host/path"; the host was compared with the Host header by the server.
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
