using System.Text.Json;
using Coordinator.Installation.Operator;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// A cluster of three servers that starts without TLS or access control, and with a shared secret that must be
/// replaced. Tests secure it in several rounds of rolling restarts, as docs/operations/security.md describes.
/// </summary>
internal sealed class ClusterToSecure : IAsyncDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("closing-").FullName;
    private readonly SecuredSilos _silos;
    private int _authorities;

    public ClusterToSecure()
    {
        _silos = new SecuredSilos(Authority, data => Path.Combine(data, "operator.token"));
        File.WriteAllText(FileOf("former"), "the secret that all know by now\n");
        File.WriteAllText(FileOf("next"), "a secret that nobody has told\n");
    }

    /// <summary>The file with the certificate authorities that clients and servers trust.</summary>
    public string Authority => FileOf("trusted.pem");

    private string Certificate => FileOf("silo.pem");

    public string[] Urls(string scheme) => _silos.Urls(scheme);

    /// <summary>
    /// Creates a new certificate authority and a certificate signed by it. Clients and servers also trust the previous
    /// authority until <see cref="ForgetFormerAuthority"/> is called.
    /// </summary>
    public async Task MakeCertificateAsync()
    {
        string folder = FileOf($"authority-{++_authorities}");
        await CertificatesCommand.RunAsync(folder, [], TextWriter.Null);
        string authorities = string.Concat(Enumerable.Range(Math.Max(1, _authorities - 1), Math.Min(2, _authorities))
            .Select(number => File.ReadAllText(Path.Combine(FileOf($"authority-{number}"), CertificatesCommand.Authority)) + "\n"));
        Replace(Authority, authorities);
        Replace(Certificate, File.ReadAllText(Path.Combine(folder, CertificatesCommand.Silo)));
    }

    public void ForgetFormerAuthority() =>
        Replace(Authority, File.ReadAllText(Path.Combine(FileOf($"authority-{_authorities}"), CertificatesCommand.Authority)));

    /// <summary>Starts all servers at once, without TLS or authentication.</summary>
    public Task StartAsync() => _silos.StartAsync("ws", OptionsOfSecrets("former"));

    /// <inheritdoc cref="SecuredSilos.RestartInTurnAsync"/>
    public Task RestartInTurnAsync(SecuringRound round, Func<int, Task> afterEach) => _silos.RestartInTurnAsync(
        // In the first round of restarts, the servers still advertise and connect to plaintext addresses.
        round == SecuringRound.AcceptBoth ? "ws" : "wss",
        round switch
        {
            SecuringRound.AcceptBoth =>
                ["--certificate", Certificate, "--Coordinator:Certificate:AcceptPlaintext", "true", .. OptionsOfSecrets("former", "next")],
            SecuringRound.UseTheNew =>
                ["--certificate", Certificate, "--Coordinator:Certificate:AcceptPlaintext", "true", .. OptionsOfSecrets("next", "former")],
            _ => ["--certificate", Certificate, "--require-authentication", "true", .. OptionsOfSecrets("next")],
        },
        afterEach);

    /// <inheritdoc cref="SecuredSilos.AdministerAsync"/>
    public Task<JsonElement> AdministerAsync(HttpMethod method, string path, object? body = null) => _silos.AdministerAsync(method, path, body);

    public async ValueTask DisposeAsync()
    {
        await _silos.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    private string[] OptionsOfSecrets(string own, string? accepted = null) =>
    [
        "--Coordinator:Cluster:SecretFile", FileOf(own),
        .. accepted is null ? (string[])[] : ["--Coordinator:Cluster:AcceptedSecretFile", FileOf(accepted)],
    ];

    private string FileOf(string name) => Path.Combine(_folder, name);

    /// <summary>Replaces a file atomically, because the servers can read it at any time.</summary>
    private static void Replace(string file, string text)
    {
        File.WriteAllText(file + ".new", text);
        File.Move(file + ".new", file, overwrite: true);
    }
}

internal enum SecuringRound
{
    /// <summary>Servers accept TLS and plaintext connections, and both the old and the new secret.</summary>
    AcceptBoth,

    /// <summary>Servers connect to each other with TLS and authenticate with the new secret.</summary>
    UseTheNew,

    /// <summary>
    /// Servers reject clients that do not use TLS or have no access token. They also reject other servers that use the
    /// old secret.
    /// </summary>
    RejectTheFormer,
}
