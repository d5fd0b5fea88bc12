using Coordinator.Installation.Operator;
using Coordinator.Silo.Hosting;

namespace Coordinator.Benchmarks.Rights;

/// <summary>How far a cluster is closed: with TLS for clients and between silos, with rights, with both, or not at all.</summary>
internal sealed class ClusterSecurity : IDisposable
{
    private readonly string? _folder;

    private readonly int _requestsPerSecond;

    private ClusterSecurity(string? folder, bool asksWhoCalls, int requestsPerSecond) =>
        (_folder, AsksWhoCalls, _requestsPerSecond) = (folder, asksWhoCalls, requestsPerSecond);

    /// <summary>Everybody may do everything, and nothing is encrypted.</summary>
    public static ClusterSecurity None { get; } = new(folder: null, asksWhoCalls: false, requestsPerSecond: 0);

    public bool IsEncrypted => _folder is not null;

    public bool AsksWhoCalls { get; }

    /// <summary>PEM, for clients; null: nothing is encrypted.</summary>
    public string? Authority => _folder is null ? null : Path.Combine(_folder, CertificatesCommand.Authority);

    /// <summary>With certificates of its own, where there is TLS.</summary>
    /// <param name="requestsPerSecond">The quota of each caller; 0: there is none.</param>
    public static async Task<ClusterSecurity> MakeAsync(bool isEncrypted, bool asksWhoCalls, int requestsPerSecond = 0)
    {
        string? folder = isEncrypted ? Directory.CreateTempSubdirectory("coordinator-certificates-").FullName : null;
        if (folder is not null)
            await CertificatesCommand.RunAsync(folder, [], TextWriter.Null);
        return new ClusterSecurity(folder, asksWhoCalls, requestsPerSecond);
    }

    public HttpClient NewHttpClient()
    {
        SocketsHttpHandler handler = new();
        if (Authority is { } authority)
            TlsDialer.Trust(handler, authority);
        return new HttpClient(handler);
    }

    /// <summary>Of a silo's command line.</summary>
    public string[] OptionsOf(bool isOrleans) =>
    [
        .. AsksWhoCalls ? (string[])["--require-authentication", "true"] : [],
        .. _requestsPerSecond > 0 ? (string[])["--Coordinator:RequestsPerSecond", $"{_requestsPerSecond}"] : [],
        .. Authority is not { } authority ? (string[])[]
            : ["--certificate", Path.Combine(_folder!, CertificatesCommand.Silo),
               .. isOrleans ? (string[])["--Coordinator:Orleans:Tls", "Require"] : ["--Coordinator:Cluster:CertificateAuthority", authority]],
    ];

    public void Dispose()
    {
        if (_folder is not null)
            Directory.Delete(_folder, recursive: true);
    }
}
