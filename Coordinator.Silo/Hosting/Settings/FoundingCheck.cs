using Coordinator.Grains.Storage;
using Coordinator.Installation;
using Coordinator.Installation.Postgres;
using Coordinator.Silo.Hosts;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Rejects the creation of a cluster while some settings have no effect, because a cluster keeps its initial settings.
/// An existing cluster starts with a warning.
/// </summary>
internal static class FoundingCheck
{
    /// <exception cref="StartupException">There is no cluster yet, and none is made with these settings.</exception>
    public static async Task CheckAsync(CoordinatorOptions options)
    {
        if (options.Unused.Count == 0 || await HasClusterAsync(options))
            return;
        throw new StartupException(
            ExitCode.BadOptions,
            $"""
            there is no cluster yet, and a new one would be made without these settings, which have no effect:
              {string.Join("\n  ", options.Unused)}
            Correct them, or take them out.
            """);
    }

    private static async Task<bool> HasClusterAsync(CoordinatorOptions options)
    {
        if (options.ConnectionString is not { } database)
            return PostgresFolder.HasClusterFor(options.SharedFolder);
        try
        {
            return await DatabaseContents.HasClusterAsync(database);
        }
        catch (Exception e) when (SiloHost.ToStartupException(e, database) is { } explained)
        {
            throw explained;
        }
    }
}
