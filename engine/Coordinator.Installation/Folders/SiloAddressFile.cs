using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation;

/// <summary>
/// Where the silo of a data folder serves, and by which certificate it is known there: for programs on the same machine that ask how
/// it is. They needn't know its options.
/// </summary>
internal static class SiloAddressFile
{
    private const string FileName = "silo.url";

    /// <param name="certificate">Null: it serves without TLS.</param>
    public static void Write(string dataFolder, Uri address, X509Certificate2? certificate) => DurableFile.Write(
        Path.Combine(dataFolder, FileName),
        address.GetLeftPart(UriPartial.Authority) + "\n" + (certificate is null ? "" : certificate.GetCertHashString(HashAlgorithmName.SHA256) + "\n"));

    /// <returns>With the certificate's SHA-256 fingerprint. Null: none has served there. It may be gone by now.</returns>
    public static (Uri Address, string? Fingerprint)? Read(string dataFolder)
    {
        string path = Path.Combine(dataFolder, FileName);
        return File.Exists(path) && File.ReadAllLines(path) is [var url, .. var rest] && Uri.TryCreate(url, UriKind.Absolute, out Uri? address)
            ? (address, rest.FirstOrDefault())
            : null;
    }
}
