using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Coordinator.Silo.Http;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace Coordinator.Tests.Server.Access;

/// <summary>
/// Tests callers that authenticate with a JSON Web Token. The identity provider's signing keys are read from a file.
/// </summary>
public sealed class JwtTests : IAsyncLifetime, IDisposable
{
    private const string Issuer = "https://issuer.example";
    private const string Audience = "coordinator";
    private const string OperatorToken = "crd_operator-of-this-test";

    private readonly string _folder = Directory.CreateTempSubdirectory("jwt-").FullName;
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly StateMachineGateway _group = new();
    private HttpTestSilo _silo = null!;

    private string KeysFile => Path.Combine(_folder, "keys.json");

    public async Task InitializeAsync()
    {
        WriteKeys(_key);
        _silo = await HttpTestSilo.StartAsync(_group, options =>
        {
            options.OperatorToken = OperatorToken;
            options.RequireAuthentication = true;
            options.Jwt = new JwtOptions(Issuer, Audience, KeysFile);
        });
        HttpReply policy = await SendAsync("PUT", "/v1/access", OperatorToken, """
            {
              "roles": [{"name": "shop", "grants": [{"permissions": ["read", "write"], "prefix": "shop/"}]}],
              "bindings": [{"role": "shop", "groups": ["services"]}]
            }
            """);
        Assert.Equal(HttpStatusCode.OK, policy.Status);
    }

    public async Task DisposeAsync()
    {
        await _silo.DisposeAsync();
        await _group.DisposeAsync();
    }

    public void Dispose()
    {
        _key.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task All_callers_promptly_get_an_error_when_the_identity_provider_is_unresponsive()
    {
        using TcpListener unresponsive = new(IPAddress.Loopback, 0);
        unresponsive.Start();
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(options =>
        {
            options.RequireAuthentication = true;
            options.Jwt = new JwtOptions($"http://{unresponsive.LocalEndpoint}", Audience, null);
        });
        string token = Token();

        // Each request, including those of the second round, must complete within the test client's timeout.
        for (int round = 0; round < 2; round++)
        {
            HttpReply[] responses = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ =>
                silo.SendAsync("GET", "/v1/status", null, request => request.Headers.Add("Authorization", $"Bearer {token}"))));
            Assert.All(responses, response =>
            {
                Assert.Equal(HttpStatusCode.ServiceUnavailable, response.Status);
                Assert.Contains("identity provider", response.Text, StringComparison.Ordinal);
            });
        }
    }

    [Fact]
    public async Task A_token_has_the_permissions_of_its_subject_and_groups()
    {
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("shop/a", Token())).Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await PutAsync("other/a", Token())).Status);
        Assert.Equal(HttpStatusCode.Forbidden, (await PutAsync("shop/a", Token(group: "guests"))).Status);
        Assert.Contains("\"shop-api\"", (await SendAsync("GET", "/v1/access/me", Token())).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_invalid_token_is_rejected_with_the_reason()
    {
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        DateTime now = DateTime.UtcNow;

        await RejectedAsync("another audience", Token(audience: "billing"));
        await RejectedAsync("issued by another issuer", Token(issuer: "https://other.example"));
        await RejectedAsync("expired", Token(begins: now.AddHours(-2), ends: now.AddHours(-1)));
        await RejectedAsync("not valid yet", Token(begins: now.AddHours(1), ends: now.AddHours(2)));
        await RejectedAsync("not signed by the issuer", Token(key: other));
        await RejectedAsync("\"sub\"", Token(subject: ""));
        string[] parts = Token().Split('.');
        await RejectedAsync("not signed by the issuer", $"{Base64UrlEncoder.Encode("""{"alg":"none"}""")}.{parts[1]}.");
        await RejectedAsync("not signed by the issuer", $"{parts[0]}.{parts[1]}.");
        await RejectedAsync("not signed by the issuer", "a.b.c");
    }

    [Fact]
    public async Task Token_validation_uses_the_current_contents_of_the_signing_key_file()
    {
        using var next = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        WriteKeys(next);
        Assert.Equal(HttpStatusCode.OK, (await PutAsync("shop/a", Token(key: next))).Status);
        await RejectedAsync("not signed by the issuer", Token());

        File.Delete(KeysFile);
        HttpReply response = await PutAsync("shop/a", Token(key: next));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, response.Status);
        Assert.Contains("keys cannot be read", response.Text, StringComparison.Ordinal);
    }

    private async Task RejectedAsync(string reason, string token)
    {
        HttpReply response = await PutAsync("shop/a", token);
        Assert.Equal(HttpStatusCode.Unauthorized, response.Status);
        Assert.Contains(reason, response.Text.Replace("\\u0022", "\"", StringComparison.Ordinal).Replace("\\\"", "\"", StringComparison.Ordinal),
            StringComparison.Ordinal);
    }

    private Task<HttpReply> PutAsync(string key, string token) => SendAsync("PUT", $"/v1/config/{key}", token, "1");

    private Task<HttpReply> SendAsync(string method, string path, string token, string? body = null) =>
        _silo.SendAsync(method, path, body, request => request.Headers.TryAddWithoutValidation("Authorization", $"Bearer {token}"));

    private void WriteKeys(ECDsa key)
    {
        ECParameters secret = key.ExportParameters(includePrivateParameters: false);
        File.WriteAllText(KeysFile, $$"""
            {"keys": [{"kty": "EC", "crv": "P-256", "x": "{{Base64UrlEncoder.Encode(secret.Q.X)}}", "y": "{{Base64UrlEncoder.Encode(secret.Q.Y)}}"}]}
            """);
    }

    private string Token(
        string subject = "shop-api", string group = "services", string issuer = Issuer, string audience = Audience,
        DateTime? begins = null, DateTime? ends = null, ECDsa? key = null) =>
        new JsonWebTokenHandler().CreateToken(new SecurityTokenDescriptor
        {
            Issuer = issuer,
            Audience = audience,
            NotBefore = begins,
            Expires = ends,
            Claims = new Dictionary<string, object> { ["sub"] = subject, ["groups"] = new[] { group } },
            SigningCredentials = new SigningCredentials(new ECDsaSecurityKey(key ?? _key), SecurityAlgorithms.EcdsaSha256),
        });
}
