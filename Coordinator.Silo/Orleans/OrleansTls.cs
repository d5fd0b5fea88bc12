using System.Net.Security;
using System.Security.Authentication;
using Coordinator.Client.Connection;
using Coordinator.Installation.Operator;
using Coordinator.Silo.Hosting;
using Microsoft.AspNetCore.Connections;
using Orleans;
using Orleans.Configuration;
using Orleans.Connections.Security;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// How silos use TLS with each other and with Orleans clients. A running cluster migrates through the modes in order.
/// </summary>
internal enum OrleansTlsMode
{
    /// <summary>TLS is not used.</summary>
    None,

    /// <summary>Incoming connections can use TLS. Outgoing connections do not.</summary>
    Accept,

    /// <summary>Outgoing connections use TLS. Incoming connections without TLS are still accepted.</summary>
    Prefer,

    /// <summary>All connections use TLS.</summary>
    Require,
}

/// <summary>
/// Configures mutual TLS for an Orleans silo, so that silos and clients need a certificate from one authority. It adds
/// mixed modes, because with Orleans' all-or-nothing TLS a cluster would have to stop to migrate.
/// </summary>
internal static class OrleansTls
{
    /// <summary>
    /// Returns whether the authority was created by <see cref="CertificatesCommand"/> and therefore signs nothing else.
    /// Also returns true if the file cannot be read.
    /// </summary>
    public static bool IsForSilosAlone(string authority)
    {
        try
        {
            return TrustedAuthority.Read(authority).All(CertificatesCommand.IsOwnAuthority);
        }
        catch (IOException)
        {
            return true;
        }
    }

    /// <summary>Configures the connections.</summary>
    /// <param name="authority">
    /// The PEM file of the authority for silos and Orleans clients, which is read again for each connection.
    /// </param>
    /// <param name="names">A certificate must match one of these names. If empty, any name is accepted.</param>
    public static void Use(
        SiloConnectionOptions connections, OrleansTlsMode mode, ServerCertificate certificate, string authority, IReadOnlyList<string> names)
    {
        TlsOptions tls = new()
        {
            // Orleans requires a selector and checks the certificate's key usage. The certificate that is presented is
            // set below.
            LocalServerCertificateSelector = (_, _) => certificate.Current.TargetCertificate,
            RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
            ClientCertificateMode = RemoteCertificateMode.AllowCertificate,
            // Silos find each other by address in a shared table, so validate the issuer instead of the address.
            // Require server usage, because the authority may also sign client-only certificates.
            RemoteCertificateValidation = (remote, chain, _) =>
                TrustedAuthority.HasSigned(authority, remote, chain, TrustedAuthority.ForServers)
                && (names.Count == 0 || names.Any(name => remote.MatchesHostname(name))),
            SslProtocols = SslProtocols.None,
            OnAuthenticateAsServer = (_, server) => Show(certificate, (SslServerAuthenticationOptions)server.SslServerAuthenticationOptions),
            OnAuthenticateAsClient = (_, client) => Show(certificate, (SslClientAuthenticationOptions)client.SslClientAuthenticationOptions),
        };
        connections.ConfigureSiloInboundConnection(inbound => Accept(inbound, tls, mode));
        connections.ConfigureGatewayInboundConnection(inbound => Accept(inbound, tls, mode));
        if (mode is OrleansTlsMode.Prefer or OrleansTlsMode.Require)
            connections.ConfigureSiloOutboundConnection(outbound => outbound.UseClientTls(tls));
    }

    /// <summary>
    /// Presents the certificate with its intermediates, which the other silo may not have and a selector cannot
    /// provide.
    /// </summary>
    private static void Show(ServerCertificate certificate, SslServerAuthenticationOptions server)
    {
        server.ServerCertificateSelectionCallback = null;
        server.ServerCertificateContext = certificate.Current;
        server.CertificateChainPolicy = TrustedAuthority.OfWhatIsHere();
    }

    /// <inheritdoc cref="Show(ServerCertificate, SslServerAuthenticationOptions)"/>
    private static void Show(ServerCertificate certificate, SslClientAuthenticationOptions client)
    {
        client.TargetHost = "coordinator";
        client.ClientCertificateContext = certificate.Current;
        client.CertificateChainPolicy = TrustedAuthority.OfWhatIsHere();
    }

    private static void Accept(IConnectionBuilder inbound, TlsOptions tls, OrleansTlsMode mode) =>
        TlsDetection.Use(inbound, () => inbound.UseServerTls(tls), acceptsPlaintext: mode != OrleansTlsMode.Require);
}
