namespace Coordinator.Silo.Http;

/// <summary>Whose JSON Web Tokens a silo believes, and who somebody is by them.</summary>
/// <param name="KeysFile">The issuer's keys (JWKS); null: they are fetched from the issuer.</param>
public sealed record JwtOptions(string Issuer, string Audience, string? KeysFile, string IdentityClaim = "sub", string GroupsClaim = "groups");
