using Coordinator.Grains.Backup;
using Coordinator.Server.Hosts;
using Coordinator.Server.Orleans;
using Coordinator.Silo.Hosting;
using Npgsql;

namespace Coordinator.Silo.Orleans;

/// <summary>Starts the Orleans host with the address and the connection security that the options require.</summary>
internal static class OrleansStartup
{
    /// <param name="certificate">
    /// The certificate to present to other silos and Orleans clients if TLS is enabled.
    /// </param>
    public static async Task<OrleansHost> StartAsync(
        string connectionString, CoordinatorOptions options, ServerCertificate? certificate, Uri? url, ClusterRestore? restore,
        Action<SiloHost> serve, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        CoordinatorOptions secured;
        InstanceKeys? keys;
        try
        {
            // The silo needs the Orleans tables to find other silos. Installing them also detects an unusable database
            // early.
            await using NpgsqlDataSource tables = await OrleansHost.OpenTablesAsync(connectionString, loggers.CreateLogger("Coordinator"), cancellationToken);
            (secured, keys) = await AutomaticKeys.SecureAsync(tables, connectionString, options, loggers.CreateLogger("Coordinator"), cancellationToken);
        }
        catch (Exception e) when (SiloHost.ToStartupException(e, connectionString) is { } explained)
        {
            throw explained;
        }
        try
        {
            OrleansHost host = await OrleansHost.StartAsync(
                connectionString, secured.ToServerOptions(), Resolve(secured, certificate), url, restore, serve, loggers, cancellationToken);
            host.Keys = keys;
            return host;
        }
        catch when (keys is not null)
        {
            await keys.DisposeAsync();
            throw;
        }
    }

    private static OrleansOptions Resolve(CoordinatorOptions options, ServerCertificate? certificate)
    {
        OrleansOptions orleans = options.Orleans!;
        return orleans with
        {
            Address = orleans.Address ?? AdvertisedAddress.Of(options.Listen.Address),
            // A dead silo's shutdown must not wait for the network, because the shutdown delays the next silo.
            Configure = silo => silo.Services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromSeconds(5)),
            Secure = orleans is { Tls: not OrleansTlsMode.None, CertificateAuthority: { } authority } && certificate is not null
                ? connections => OrleansTls.Use(connections, orleans.Tls, certificate, authority, orleans.CertificateNames)
                : orleans.Secure,
        };
    }
}
