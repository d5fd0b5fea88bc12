using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// How an application's data source logs in: with passwords that are renewed, and certificates that its connection string doesn't name. Its
/// connections themselves can't be used, since their settings are the application's (rule 7), and so is their number. Npgsql keeps
/// this to itself, so it is reached for as in <see cref="ConnectionSocket"/>.
/// </summary>
internal static class DataSourceLogin
{
    private const string Handler = "Npgsql.Internal.TransportSecurityHandler, Npgsql";

    /// <summary>Each new connection of <paramref name="builder"/> logs in as one of <paramref name="source"/> would then.</summary>
    public static void Share(NpgsqlDataSource source, NpgsqlDataSourceBuilder builder)
    {
        // A password in a file is found by the string.
        if (builder.ConnectionStringBuilder.Passfile is null)
        {
            builder.ConnectionStringBuilder.Password = null;
            builder.UsePasswordProvider(
                _ => PasswordOf(source, false, CancellationToken.None).AsTask().GetAwaiter().GetResult()!,
                async (_, cancellationToken) => (await PasswordOf(source, true, cancellationToken))!);
        }
        builder.UseSslClientAuthenticationOptionsCallback(TlsOptionsOf(source));
        if (HandlerOf(source) is { } handler && SupportsEncryption(handler))
            builder.UseRootCertificatesCallback(RootCertificatesOf(handler)!);
    }

    /// <summary>Null: there is none, or it is found elsewhere, as in PGPASSWORD.</summary>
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
