using Orleans.Configuration;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

internal static class SmallSiloExtensions
{
    /// <summary>
    /// Replaces Orleans' caches of about 20 MiB. Every starting silo forces several full garbage collections, so
    /// each byte in the test process delays all running tests.
    /// </summary>
    public static ISiloBuilder UseSmallCaches(this ISiloBuilder silo) => silo.Configure<GrainDirectoryOptions>(directory => directory.CacheSize = 1_000);
}
