namespace Coordinator.Client.Connection;

/// <summary>
/// Reads client options from environment variables, for command-line programs. The access token is read from the
/// environment because command-line arguments are visible in the process list.
/// </summary>
internal static class EnvironmentOptionsReader
{
    public const string EndpointsVariable = "COORDINATOR_ENDPOINTS";
    public const string TokenVariable = "COORDINATOR_TOKEN";
    public const string AuthorityVariable = "COORDINATOR_CA";

    public static CoordinatorClientOptions Read() => new()
    {
        Endpoints = (Variable(EndpointsVariable) ?? CoordinatorClientOptions.DefaultEndpoint)
            .Split([',', ';', ' '], StringSplitOptions.RemoveEmptyEntries).ToList(),
        Token = Variable(TokenVariable),
        CertificateAuthority = Variable(AuthorityVariable),
    };

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name)?.Trim() is { Length: > 0 } value ? value : null;
}
