using System.Globalization;

namespace Coordinator.Tests.PackageRuns;

/// <summary>What users build of the packages, as processes that can be killed and paused.</summary>
internal static class PackagePrograms
{
    /// <returns>False: there is no program of that name.</returns>
    public static bool TryRun(string program, string[] args)
    {
        switch ((program, args))
        {
            case ("settings", [var silo, var copyFile, var startTimeout]):
                SettingsFollower.Run(silo, copyFile, TimeSpan.Parse(startTimeout, CultureInfo.InvariantCulture));
                return true;
            case ("leader", [var silo, var connectionString]):
                LeadingWriter.Run(silo, connectionString);
                return true;
            case ("holders", [var silo, var connectionString, var count]):
                PausedHolders.RunAsync(silo, connectionString, int.Parse(count, CultureInfo.InvariantCulture)).GetAwaiter().GetResult();
                return true;
            case ("load", _):
                Upgrade.LoadProgram.RunAsync(args).GetAwaiter().GetResult();
                return true;
            default:
                return false;
        }
    }
}
