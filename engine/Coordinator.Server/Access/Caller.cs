using System.Net;
using System.Security.Claims;
using Coordinator.Contracts;

namespace Coordinator.Silo.Access;

/// <summary>
/// Who sends requests, and whether what it has shown is still good: a connection can outlive the token that it was opened with.
/// </summary>
/// <param name="isStillGood">Null: it was shown for good, or nothing was shown.</param>
internal sealed class Caller(Identity identity, Func<CancellationToken, Task<bool>>? isStillGood = null)
{
    /// <summary>How soon a connection notices that its token has ended.</summary>
    public static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);

    public const string Ended = "The access token has ended: send another one.";

    /// <summary>Grains and clients of the Orleans cluster: whoever is in it is trusted with what this name may do.</summary>
    public static readonly Caller Orleans = new(new Identity { Name = "orleans" });

    /// <summary>Never changed: it goes along in all that the caller asks for.</summary>
    public Identity Identity => identity;

    /// <summary>Where the requests come from. It goes along, for the audit log.</summary>
    public string Address => identity.Address;

    public bool IsForGood => isStillGood is null;

    public Task<bool> IsStillGoodAsync(CancellationToken abandoned) =>
        isStillGood is null ? Task.FromResult(true) : isStillGood(abandoned);

    /// <summary>Ends when what the caller has shown is no longer good, or with <paramref name="ended"/>.</summary>
    public async Task WhenOutdatedAsync(TimeProvider time, CancellationToken ended)
    {
        if (IsForGood)
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return;
        }
        try
        {
            do
                await Task.Delay(LookInterval, time, ended);
            while (await IsStillGoodAsync(ended));
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // What was opened with it has ended before.
        }
    }

    /// <summary>
    /// By its certificate, which was verified when it connected; or as the application in front has authenticated it: its name, and
    /// its roles as groups.
    /// </summary>
    public static Caller Of(HttpContext context) => ClientCertificates.Of(context) is { } certificate
        ? new Caller(ClientCertificates.IdentityOf(certificate, AddressOf(context)))
        : OfUser(context);

    private static Caller OfUser(HttpContext context) => context.User.Identity is { IsAuthenticated: true, Name: { Length: > 0 } name }
        ? new Caller(new Identity
        {
            Name = name,
            Groups = { GroupsOf(RolesOf(context.User)) },
            Address = AddressOf(context),
        })
        : new Caller(new Identity { Address = AddressOf(context) });

    /// <summary>As <see cref="ClaimsPrincipal.IsInRole"/> finds them: each identity says what its roles are called.</summary>
    private static IEnumerable<string> RolesOf(ClaimsPrincipal user) => user.Identities
        .SelectMany(identity => identity.Claims.Where(claim => claim.Type == identity.RoleClaimType || claim.Type == ClaimTypes.Role))
        .Select(claim => claim.Value);

    /// <summary>Of what a token, a certificate or an application says: what can't be a group's name is left out, and so is what is too many.</summary>
    public static IEnumerable<string> GroupsOf(IEnumerable<string> names) => names.Where(IsUsable).Distinct().Take(AccessRules.GroupsMax);

    /// <summary>Whether an identity or a group may be called so.</summary>
    public static bool IsUsable(string name) => name.Length > 0 && ResourceName.LabelProblem(name) is null;

    public static string AddressOf(HttpContext context) => Written(context.Connection.RemoteIpAddress) ?? "";

    /// <summary>One that listens on both kinds of addresses sees those of IPv4 as a part of IPv6.</summary>
    private static string? Written(IPAddress? address) => (address is { IsIPv4MappedToIPv6: true } ? address.MapToIPv4() : address)?.ToString();
}
