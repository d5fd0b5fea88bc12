using System.Net.Security;
using Coordinator.Client.Connection;

namespace Coordinator.Installation.Operator;

/// <summary>The silo that a command names by its URL, and whom it trusts there.</summary>
internal static class SiloUrl
{
    /// <param name="url">Also as the silo is told where to listen.</param>
    /// <exception cref="StartupException">It is no such URL.</exception>
    public static Uri Parse(string url) => Uri.TryCreate(ListenAddress.ReachableFromHere(url), UriKind.Absolute, out Uri? silo) && silo.Scheme is "http" or "https"
        ? silo
        : throw new StartupException(
            ExitCode.BadOptions, $"\"{url}\" is no URL of a silo, such as {ListenAddress.Default}.");

    /// <exception cref="StartupException">The authority's file cannot be used.</exception>
    public static RemoteCertificateValidationCallback? TrustOfEnvironment()
    {
        try
        {
            return SiloTrust.Of(ClientEnvironment.Read());
        }
        catch (IOException e)
        {
            throw new StartupException(ExitCode.BadOptions, $"{ClientEnvironment.AuthorityVariable}: {e.Message}", e);
        }
    }
}
