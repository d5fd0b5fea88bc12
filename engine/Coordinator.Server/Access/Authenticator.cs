using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;
using Coordinator.Silo.Http;

namespace Coordinator.Silo.Access;

/// <summary>
/// Finds out who sends a request. Invariant: who shows something that is not good is refused, and never taken for somebody who has
/// shown nothing. What a caller may do is decided elsewhere, where the request is applied or answered.
/// </summary>
/// <param name="believesApplication">Who was authenticated by the application in front shows nothing more: what else it has sent is not for this service.</param>
internal sealed class Authenticator(
    HttpInterfaceOptions options, AccessTokenCache tokens, AccessRefusals refusals, TimeProvider time, bool believesApplication = false)
{
    private const string Scheme = "Bearer ";

    private readonly IJwtReader? _jwt = options.Jwt is { } jwt ? IJwtReader.Create(jwt, time) : null;

    // Blank is what an application has whose configuration lacks it: then nobody is the operator, and not whoever shows nothing.
    private bool HasOperator => !string.IsNullOrWhiteSpace(options.OperatorToken);

    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        (Caller? caller, ErrorCode error, string message) = await AuthenticateAsync(context);
        if (caller is null)
        {
            refusals.Note(new Caller(new Identity { Address = Caller.AddressOf(context) }), "Authentication", error);
            await Problems.WriteAsync(context, error, message);
            return;
        }
        // Where nobody is the operator, somebody else has to bring the first policy.
        caller.Identity.Admitted = options.RequireAuthentication && HasOperator && !caller.Identity.Operator;
        context.Features.Set(caller);
        await next(context);
    }

    private async Task<(Caller? Caller, ErrorCode Error, string Message)> AuthenticateAsync(HttpContext context)
    {
        if (believesApplication && Caller.Of(context) is { Identity.Name.Length: > 0 } known)
            return (known, ErrorCode.Ok, "");
        if (context.Request.Headers.Authorization is not { Count: > 0 } header)
        {
            Caller caller = Caller.Of(context);
            return options.RequireAuthentication && caller.Identity.Name.Length == 0 && !IsForEverybody(context)
                ? (null, ErrorCode.Unauthenticated, "")
                : (caller, ErrorCode.Ok, "");
        }
        if (header is not [{ } text] || !text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
            return Refuse("The header Authorization has no access token: it has to be \"Bearer\" and the token.");
        return await FindAsync(text[Scheme.Length..].Trim(), Caller.AddressOf(context), context.RequestAborted);
    }

    private async Task<(Caller?, ErrorCode, string)> FindAsync(string token, string address, CancellationToken abandoned)
    {
        if (IsOperators(token))
        {
            Identity known = new() { Name = "operator", Address = address, Operator = true };
            return (new Caller(known, _ => Task.FromResult(IsOperators(token))), ErrorCode.Ok, "");
        }
        if (_jwt is not null && IJwtReader.IsJwt(token))
            return await _jwt.ReadAsync(token, address, abandoned);
        if (!token.StartsWith(AccessTokenCache.Prefix, StringComparison.Ordinal))
            return Refuse($"That is no access token of this service: they begin with {AccessTokenCache.Prefix}");
        (AccessTokenInfo? found, ErrorCode error) = await tokens.FindAsync(token, address, abandoned);
        if (error != ErrorCode.Ok)
            return (null, error, "Whether the access token is good can't be found out now.");
        if (found is null)
            return Refuse("The access token is not, or no longer, good.");
        Identity identity = new() { Name = found.Identity, Groups = { found.Groups }, Address = address };
        return (new Caller(identity, cancelled => tokens.IsStillGoodAsync(token, cancelled)), ErrorCode.Ok, "");
    }

    /// <summary>The options may get another one while the silo runs.</summary>
    private bool IsOperators(string token) => HasOperator
        && CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes(options.OperatorToken!.Trim()));

    private static (Caller?, ErrorCode, string) Refuse(string message) => (null, ErrorCode.Unauthenticated, message);

    /// <summary>The console asks for a token itself.</summary>
    private static bool IsForEverybody(HttpContext context) =>
        StatusResource.IsHealth(context) || ConsolePage.Serves(context);
}
