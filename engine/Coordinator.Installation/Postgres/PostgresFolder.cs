using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The folder that PostgreSQL's user owns: the cluster, complete or not there at all, and the logs. It is
/// data/postgres, or, if that user cannot enter the folders above, one under /var/lib/coordinator that a note in the data
/// folder names.
/// </summary>
internal sealed class PostgresFolder
{
    public const string LogFolderName = "log";
    public const string ClusterName = "cluster";
    public const string StartLogName = LogFolderName + "/start.log";
    private const string HalfMade = "new-";
    private const string FolderName = "postgres";
    private const string NoteName = "postgres.location";
    private const string OwnerName = "owner";
    private const string ElsewhereParent = "/var/lib/coordinator";

    private PostgresFolder(string parent)
    {
        Parent = parent;
        Folder = Path.Combine(parent, FolderName);
    }

    /// <summary>The data folder, or the one in its place that the silo's user owns.</summary>
    public string Parent { get; }

    public string Folder { get; }

    public string Cluster => Path.Combine(Folder, ClusterName);

    public string LogFolder => Path.Combine(Folder, LogFolderName);

    /// <summary>What the server said before it opened its log.</summary>
    public string StartLog => Path.Combine(Folder, StartLogName);

    public bool HasCluster => File.Exists(Path.Combine(Cluster, "PG_VERSION"));

    /// <summary>Nothing is in it but logs and what is left of an initdb that was cut off: of a cluster that is gone, or was never there.</summary>
    private bool IsEmpty => !Directory.Exists(Folder) || Directory.EnumerateFileSystemEntries(Folder).Select(Path.GetFileName)
        .All(name => name == LogFolderName || name!.StartsWith(HalfMade, StringComparison.Ordinal));

    /// <summary>The major version that made the cluster; null if there is none yet.</summary>
    public int? DataMajor => HasCluster
        ? int.Parse(File.ReadAllText(Path.Combine(Cluster, "PG_VERSION")).Trim(), CultureInfo.InvariantCulture)
        : null;

    /// <summary>Whether this data folder has a cluster, inside or where its note says. Creates nothing.</summary>
    public static bool HasClusterFor(string dataFolder)
    {
        string note = Path.Combine(dataFolder, NoteName);
        return new PostgresFolder(File.Exists(note) ? ReadNote(note, dataFolder) : dataFolder).HasCluster;
    }

    public static async Task<PostgresFolder> OpenAsync(
        string dataFolder, ServerAccount user, ILogger logger, CancellationToken cancellationToken)
    {
        string note = Path.Combine(dataFolder, NoteName);
        if (File.Exists(note))
        {
            PostgresFolder there = OpenElsewhere(note, dataFolder);
            if (there.IsEmpty)
            {
                await user.MakeFolderAsync(there.Folder, cancellationToken);
            }

            return there;
        }

        PostgresFolder wanted = new(dataFolder);
        bool isEmpty = wanted.IsEmpty;
        if (isEmpty)
        {
            // Also where it is there: a start may have been cut off before it was the user's.
            await user.MakeFolderAsync(wanted.Folder, cancellationToken);
        }

        if (await user.CanUseAsync(wanted.Folder, cancellationToken))
        {
            return wanted;
        }

        string userName = user.Name ?? Environment.UserName;
        if (!isEmpty)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"{wanted.Folder} holds a PostgreSQL cluster that {userName} cannot use. Start the silo as the user that it "
                + "was started as before, or give that user the right to enter the folders above.");
        }

        Directory.Delete(wanted.Folder, recursive: true);
        PostgresFolder elsewhere = await MakeElsewhereAsync(dataFolder, note, user, logger, cancellationToken);
        logger.ClusterElsewhere(userName, wanted.Folder, elsewhere.Folder, note);
        return elsewhere;
    }

    /// <summary>
    /// A cluster outside of the data folder belongs to one data folder. It stays with a data folder that was moved; a
    /// copy of the data folder takes it over only when no silo uses it.
    /// </summary>
    /// <exception cref="StartupException">Silos of another data folder use the cluster.</exception>
    public void ClaimFor(string dataFolder, bool isUnused)
    {
        string ownerFile = Path.Combine(Parent, OwnerName);
        if (Parent == dataFolder || File.ReadAllText(ownerFile).Trim() is var owner && owner == dataFolder)
        {
            return;
        }

        if (!isUnused)
        {
            throw new StartupException(
                ExitCode.DataFolderInUse,
                $"The PostgreSQL cluster of {dataFolder} is in {Parent}, where silos use it as that of {owner}. "
                + "Stop them, or name that data folder.");
        }

        DurableFile.Write(ownerFile, dataFolder + "\n");
    }

    /// <summary>A new cluster is made under this name, and gets its own when it is complete.</summary>
    public static string NameForHalfMade() => HalfMade + Path.GetRandomFileName();

    public void Complete(string halfMadeName) => Directory.Move(Path.Combine(Folder, halfMadeName), Cluster);

    /// <summary>What an interrupted initdb left.</summary>
    public void RemoveHalfMade()
    {
        foreach (string left in Directory.EnumerateFileSystemEntries(Folder, HalfMade + "*"))
        {
            try
            {
                if (Directory.Exists(left))
                {
                    Directory.Delete(left, recursive: true);
                }
                else
                {
                    File.Delete(left);
                }
            }
            catch (IOException)
            {
                // An orphaned initdb still writes there; the next start finds it at rest.
            }
        }
    }

    private static PostgresFolder OpenElsewhere(string note, string dataFolder)
    {
        string parent = ReadNote(note, dataFolder);
        if (!File.Exists(Path.Combine(parent, OwnerName)))
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The PostgreSQL cluster of {dataFolder} is not in {parent}, where it belongs. Put it back, or write into {note} "
                + "which folder it is in. To begin with an empty cluster, choose another data folder with --data.");
        }

        if (DurableFile.Read(note) is null)
        {
            DurableFile.Write(note, parent + "\n");
        }

        return new PostgresFolder(parent);
    }

    /// <summary>A power failure may have emptied the note: the folder is where it was made, unless one of them was moved.</summary>
    private static string ReadNote(string note, string dataFolder) => DurableFile.Read(note)?.Trim() ?? Elsewhere(dataFolder);

    private static string Elsewhere(string dataFolder) =>
        $"{ElsewhereParent}/{ShortHash(Path.TrimEndingDirectorySeparator(dataFolder))}";

    private static async Task<PostgresFolder> MakeElsewhereAsync(
        string dataFolder, string note, ServerAccount user, ILogger logger, CancellationToken cancellationToken)
    {
        string parent = Elsewhere(dataFolder);
        TraversableFolder.Create(ElsewhereParent);
        if (Directory.Exists(parent))
        {
            SetAside(parent, logger);
        }

        TraversableFolder.Create(parent);
        PostgresFolder home = new(parent);
        await user.MakeFolderAsync(home.Folder, cancellationToken);
        DurableFile.Write(Path.Combine(parent, OwnerName), dataFolder + "\n");

        // The note comes last: from here on the folder is looked for.
        DurableFile.Write(note, parent + "\n");
        return home;
    }

    // The data folder of the same path was deleted and made anew. Its old cluster might be missed: it is kept.
    private static void SetAside(string parent, ILogger logger)
    {
        using (FolderLock.Take(parent)) // An older version of this program uses a cluster so.
        using (IDisposable? unused = SharedServerLock.TryKeepUnused(parent))
        {
            if (unused is null)
            {
                throw new StartupException(
                    ExitCode.DataFolderInUse,
                    $"{parent} belongs to a data folder that is no longer there, but silos still use the PostgreSQL in it. Stop them first.");
            }

            using Postmaster? leftOver = Postmaster.Find(new PostgresFolder(parent).Cluster);
            leftOver?.Kill();
        }

        string aside = $"{parent}.aside-{Path.GetRandomFileName()}";
        Directory.Move(parent, aside);
        logger.ClusterSetAside(parent, aside);
    }

    private static string ShortHash(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..16];
}
