using System.Security.Cryptography;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The random password of the private server's only role, in a file that the silo's user alone can read. Written before
/// the cluster that knows it, so that a cluster never exists without.
/// </summary>
internal static class ServerPassword
{
    public const string FileName = "postgres.password";

    public static string ReadOrCreate(string dataFolder, bool clusterExists)
    {
        string path = Path.Combine(dataFolder, FileName);
        if (File.Exists(path))
        {
            return File.ReadAllText(path).Trim();
        }

        if (clusterExists)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The data folder holds a PostgreSQL cluster, but the file with its password, {path}, is gone. Put it back from a backup.");
        }

        string password = RandomNumberGenerator.GetHexString(40, lowercase: true);
        DurableFile.WriteSecret(path, password);
        return password;
    }
}
