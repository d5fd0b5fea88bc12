using System.Security.Cryptography.X509Certificates;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Coordinator.Silo.Access;

/// <summary>Certificates by which clients say who they are.</summary>
internal static class ClientCertificates
{
    private const string CommonName = "2.5.4.3";
    private const string OrganizationalUnit = "2.5.4.11";

    private static readonly object Believed = new();

    /// <summary>Behind TLS with <see cref="IsSignedBy"/>. Another listener, of the application around, may let every certificate in.</summary>
    public static ConnectionDelegate Believe(ConnectionDelegate next) => connection =>
    {
        connection.Items[Believed] = true;
        return next(connection);
    };

    /// <returns>Null: the caller has shown none that says who it is.</returns>
    public static X509Certificate2? Of(HttpContext context) =>
        context.Features.Get<IConnectionItemsFeature>()?.Items.ContainsKey(Believed) == true ? context.Connection.ClientCertificate : null;

    /// <param name="authority">PEM. Read anew for each connection.</param>
    public static bool IsSignedBy(string authority, X509Certificate client, X509Chain? sent)
    {
        using X509Certificate2 own = new(client);
        return TrustedAuthority.HasSigned(authority, own, sent, TrustedAuthority.ForClients) && IdentityOf(own, "").Name.Length > 0;
    }

    /// <summary>By the subject: its common name, with its organizational units as groups.</summary>
    public static Identity IdentityOf(X509Certificate2 certificate, string address)
    {
        string[] Named(string oid) =>
        [
            .. certificate.SubjectName.EnumerateRelativeDistinguishedNames()
                .Where(part => !part.HasMultipleElements && part.GetSingleElementType().Value == oid)
                .Select(part => part.GetSingleElementValue() ?? "")
                .Where(Caller.IsUsable),
        ];
        return new Identity
        {
            Name = Named(CommonName).FirstOrDefault() ?? "",
            Groups = { Caller.GroupsOf(Named(OrganizationalUnit)) },
            Address = address,
        };
    }
}
