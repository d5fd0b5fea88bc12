using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Reuses the credentials of an application's data source, including rotating passwords and certificates that are not
/// in its connection string.
/// </summary>
/// <remarks>
/// The application's own connections cannot be used, because Coordinator must control the number of its connections and
/// their durability settings (safety rule 7). Npgsql does not expose the credentials, so this class accesses private
/// members, as <see cref="ConnectionSocket"/> does.
/// </remarks>
internal static class DataSourceLogin
{
    private const string Handler = "Npgsql.Internal.TransportSecurityHandler, Npgsql";
    private static readonly TimeSpan PasswordTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Configures <paramref name="builder"/> so that each new connection authenticates with the current credentials of
    /// <paramref name="source"/>.
    /// </summary>
    public static void Share(NpgsqlDataSource source, NpgsqlDataSourceBuilder builder)
    {
        // If the connection string names a password file, Npgsql reads the password from there.
        if (builder.ConnectionStringBuilder.Passfile is null)
        {
            builder.ConnectionStringBuilder.Password = null;
            builder.UsePasswordProvider(
                _ => WaitForPassword(source)!,
                async (_, cancellationToken) => (await PasswordOf(source, true, cancellationToken))!);
        }
        builder.UseSslClientAuthenticationOptionsCallback(TlsOptionsOf(source));
        if (HandlerOf(source) is { } handler && SupportsEncryption(handler))
            builder.UseRootCertificatesCallback(RootCertificatesOf(handler)!);
    }

    // Many applications implement only the asynchronous callback. It needs the thread pool only if it really waits.
    private static string? WaitForPassword(NpgsqlDataSource source) =>
        BlockingConnection.Open(() => PasswordOf(source, true, CancellationToken.None).AsTask().WaitAsync(PasswordTimeout));

    /// <summary>
    /// Returns the data source's password, or <see langword="null"/> if there is none or it comes from elsewhere, such
    /// as <c>PGPASSWORD</c>.
    /// </summary>
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "GetPassword")]
    private static extern ValueTask<string?> PasswordOf(NpgsqlDataSource source, bool async, CancellationToken cancellationToken);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_SslClientAuthenticationOptionsCallback")]
    private static extern Action<System.Net.Security.SslClientAuthenticationOptions>? TlsOptionsOf(NpgsqlDataSource source);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_TransportSecurityHandler")]
    [return: UnsafeAccessorType(Handler)]
    private static extern object HandlerOf(NpgsqlDataSource source);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_SupportEncryption")]
    private static extern bool SupportsEncryption([UnsafeAccessorType(Handler)] object handler);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_RootCertificatesCallback")]
    private static extern Func<X509Certificate2Collection>? RootCertificatesOf([UnsafeAccessorType(Handler)] object handler);
}
