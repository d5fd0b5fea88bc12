using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation.Operator;

/// <summary>
/// Makes certificates for a try, or for a cluster without an authority of its own: one authority for each folder, which
/// signs a new certificate for the silos each time.
/// </summary>
internal static class CertificatesCommand
{
    public const string Authority = "ca.pem";
    public const string AuthorityKey = "ca-key.pem";
    public const string Silo = "silo.pem";

    private const string AuthorityName = "CN=Coordinator authority ";

    private static readonly TimeSpan ClockDifference = TimeSpan.FromDays(1);
    private static readonly TimeSpan AuthorityLife = TimeSpan.FromDays(3650);
    private static readonly TimeSpan SiloLife = TimeSpan.FromDays(365);

    /// <param name="names">Host names, such as silo1 or *.example.com, and addresses of the silos, besides this machine's and loopback's.</param>
    /// <exception cref="StartupException">The folder cannot be used.</exception>
    public static async Task RunAsync(string folder, IReadOnlyList<string> names, TextWriter output)
    {
        folder = Path.GetFullPath(folder);
        if (names.FirstOrDefault(name => Uri.CheckHostName(WithoutWildcard(name).Trim('[', ']')) == UriHostNameType.Unknown) is { } wrong)
            throw new StartupException(ExitCode.BadOptions, $"\"{wrong}\" is neither a host name nor an address.");
        string[] all = [.. new[] { "localhost", "127.0.0.1", "::1", Environment.MachineName }
            .Concat(names.Select(name => name.Trim('[', ']'))).Distinct(StringComparer.OrdinalIgnoreCase)];
        Make(folder, all, TimeProvider.System.GetUtcNow());
        await output.WriteLineAsync($"""
            {Path.Combine(folder, Silo)} is for the silos at {string.Join(", ", all)}, for a year:
              --certificate {Path.Combine(folder, Silo)}
            {Path.Combine(folder, Authority)} is for their clients, and no secret:
              curl --cacert {Path.Combine(folder, Authority)} https://127.0.0.1:7400/v1/status
            Who has {Path.Combine(folder, AuthorityKey)} can make more of them: keep it where no silo runs.
            """);
    }

    /// <summary>Whether it was made here, for the certificates of silos and nothing else.</summary>
    public static bool IsOwnAuthority(X509Certificate2 authority) => authority.Subject.StartsWith(AuthorityName, StringComparison.Ordinal);

    /// <summary>*.example.com is for all names just below.</summary>
    private static string WithoutWildcard(string name) => name.StartsWith("*.", StringComparison.Ordinal) ? name[2..] : name;

    /// <summary>A new certificate for silos, of the folder's authority.</summary>
    /// <exception cref="StartupException">The folder cannot be used, or its authority has ended.</exception>
    public static void Make(string folder, IReadOnlyList<string> names, DateTimeOffset now)
    {
        try
        {
            Directory.CreateDirectory(folder);
            using X509Certificate2 authority = OpenAuthority(folder, now);
            if (authority.NotAfter <= now)
            {
                throw new StartupException(
                    ExitCode.Failed,
                    $"The authority in {Path.Combine(folder, Authority)} has ended at {authority.NotAfter.ToUniversalTime():u}, and signs nothing "
                    + $"any more. If this machine's clock is right, delete {Authority} and {AuthorityKey}: new ones are made, and clients need the new {Authority}.");
            }
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            using X509Certificate2 silo = Sign(key, names, authority, now);
            DurableFile.WriteSecret(Path.Combine(folder, Silo), silo.ExportCertificatePem() + "\n" + key.ExportPkcs8PrivateKeyPem() + "\n");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new StartupException(ExitCode.Failed, $"No certificates were made in {folder}: {e.Message}", e);
        }
    }

    /// <summary>The folder's own, or a new one.</summary>
    private static X509Certificate2 OpenAuthority(string folder, DateTimeOffset now)
    {
        string certificateFile = Path.Combine(folder, Authority);
        string keyFile = Path.Combine(folder, AuthorityKey);
        if (DurableFile.Read(certificateFile) is { } certificate)
        {
            return DurableFile.Read(keyFile) is { } itsKey
                ? X509Certificate2.CreateFromPem(certificate, itsKey)
                : throw new IOException($"there is {Authority}, and not its key {AuthorityKey}; its clients would trust no new one");
        }
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"{AuthorityName}{Guid.NewGuid():N}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, hasPathLengthConstraint: true, pathLengthConstraint: 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        X509Certificate2 authority = request.CreateSelfSigned(now - ClockDifference, now + AuthorityLife);
        // The key first: an authority without its key could never be used.
        DurableFile.WriteSecret(keyFile, key.ExportPkcs8PrivateKeyPem() + "\n");
        DurableFile.Write(certificateFile, authority.ExportCertificatePem() + "\n");
        return authority;
    }

    private static X509Certificate2 Sign(ECDsa key, IReadOnlyList<string> names, X509Certificate2 authority, DateTimeOffset now)
    {
        CertificateRequest request = new("CN=Coordinator silo", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder alternatives = new();
        foreach (string name in names)
        {
            if (IPAddress.TryParse(name, out IPAddress? address))
                alternatives.AddIpAddress(address);
            else
                alternatives.AddDnsName(name);
        }
        request.CertificateExtensions.Add(alternatives.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        // Of servers and of clients: between silos each is both.
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")], critical: false));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            authority, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        // Within the authority's life: that was made by a clock that may have been wrong.
        if (now - ClockDifference < authority.NotBefore)
            now = (DateTimeOffset)authority.NotBefore + ClockDifference;
        DateTimeOffset end = now + SiloLife < authority.NotAfter ? now + SiloLife : authority.NotAfter;
        return request.Create(authority, now - ClockDifference, end, RandomNumberGenerator.GetBytes(16));
    }
}
