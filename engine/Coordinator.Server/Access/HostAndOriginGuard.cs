using System.Net;
using Coordinator.Contracts;
using Coordinator.Silo.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Silo.Access;

/// <summary>
/// Keeps pages of other sites, open in a browser that reaches the silo, from calling it. A page that came by DNS
/// rebinding has an unknown Host header, one of another site a foreign Origin. Command-line tools send no Origin and
/// always pass.
/// </summary>
internal sealed class HostAndOriginGuard(HttpInterfaceOptions options, AllowedOrigins origins, ILogger logger)
{
    private const int LoggedCharactersMax = 100;

    private readonly HashSet<string> _hosts =
        new(options.AllowedHosts.Select(host => AllowedCallers.ParseHost(host) ?? host), StringComparer.OrdinalIgnoreCase);

    public RequestRefusal? Check(HttpContext context)
    {
        HttpRequest request = context.Request;
        // Load balancers name no host, or one of their own. What they are told is no secret.
        if (!StatusResource.IsHealth(context) && !IsOwnHost(request.Host, context.Connection.LocalIpAddress))
        {
            logger.ForbiddenHost(Printable(request.Host.Value ?? ""));
            // Value, not ToString(): that throws for what is no valid international name.
            return new RequestRefusal(ErrorCode.ForbiddenHost,
                $"This silo is not known as \"{request.Host.Value}\": use its address, or add the name to AllowedHosts.");
        }
        if (request.Headers.Origin.Count == 0 || !ChangesState(context) || IsOwnOrigin(request))
            return null;
        logger.ForbiddenOrigin(request.Method, Printable(request.Headers.Origin.ToString()));
        return new RequestRefusal(ErrorCode.ForbiddenOrigin,
            $"Pages of \"{request.Headers.Origin}\" may not call this silo: AllowedOrigins names those that may.");
    }

    // The port is not compared: through a tunnel it is another one, and a page that was rebound has another name.
    private bool IsOwnHost(HostString host, IPAddress? local)
    {
        if (!host.HasValue)
            return false;
        if (host.Host.Equals("localhost", StringComparison.OrdinalIgnoreCase))
            return true;
        if (_hosts.Contains(AllowedCallers.Any) || _hosts.Contains(host.Host) || _hosts.Contains(host.Value) || IsBelowAllowed(host.Host))
            return true;
        return IPAddress.TryParse(host.Host, out IPAddress? address)
            && (IPAddress.IsLoopback(address) || (local is not null && address.MapToIPv6().Equals(local.MapToIPv6())));
    }

    private bool IsBelowAllowed(string name)
    {
        for (int dot = name.IndexOf('.', StringComparison.Ordinal); dot >= 0; dot = name.IndexOf('.', dot + 1))
        {
            if (_hosts.Contains($"*{name[dot..]}"))
                return true;
        }
        return false;
    }

    /// <summary>
    /// For the log. The header may come from anybody: it is cut short, and control characters are replaced.
    /// </summary>
    private static string Printable(string header) =>
        string.Concat(header.Take(LoggedCharactersMax).Select(c => char.IsControl(c) ? '?' : c));

    private bool IsOwnOrigin(HttpRequest request) =>
        request.Headers.Origin is [{ } origin]
        && (origin.Equals($"{request.Scheme}://{request.Host.Value}", StringComparison.OrdinalIgnoreCase) || origins.Contains(origin));

    // A WebSocket is opened with a GET (or, in HTTP/2, a CONNECT), and browsers let any page open one.
    private static bool ChangesState(HttpContext context) =>
        !(HttpMethods.IsGet(context.Request.Method) || HttpMethods.IsHead(context.Request.Method))
        || context.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true };
}
