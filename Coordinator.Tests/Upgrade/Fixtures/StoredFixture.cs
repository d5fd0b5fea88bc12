using System.IO.Compression;
using System.Text.Json;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Upgrade.Fixtures;

/// <summary>
/// The databases, data directories and backup that a release wrote, with the responses that the release gave for them.
/// Upgrade/Generator/make creates the fixtures, and they never change afterward.
/// </summary>
/// <param name="Deployment"><c>server</c>, <c>application</c>, <c>cluster-host</c> or <c>peer-databases</c>.</param>
/// <param name="Level">The cluster's feature level.</param>
/// <param name="Servers">The names of the data directories.</param>
internal sealed record StoredFixture(
    string Deployment, int Level, string[] Servers, Dictionary<string, StoredDatabase> Databases, RecordedResponse[] Responses)
{
    public const string OperatorToken = "the-operator-token-of-the-fixtures";

    public static IEnumerable<string> Names => Directory.EnumerateFiles(Folder, "*.zip").Select(file => Path.GetFileNameWithoutExtension(file)).Order();

    public static string KeyFile => Path.Combine(Folder, "secrets.key");

    public string Name { get; private init; } = "";

    public bool IsApplication => Deployment == "application";

    private static string Folder => Path.Combine(RepositoryRoot.Path, "Coordinator.Tests", "Upgrade", "Data");

    public static StoredFixture Read(string name) =>
        JsonSerializer.Deserialize<StoredFixture>(ReadText(name, "fixture.json"), JsonSerializerOptions.Web)! with { Name = name };

    public string ReadDump(string database) => ReadText(Name, $"{database}.sql");

    public void ExtractBackup(string file)
    {
        using ZipArchive archive = Open(Name);
        archive.GetEntry("backup.snapshot")!.ExtractToFile(file);
    }

    public void ExtractDataFolder(string server, string folder)
    {
        string prefix = $"files/{server}/";
        using ZipArchive archive = Open(Name);
        foreach (ZipArchiveEntry entry in archive.Entries.Where(entry => entry.FullName.StartsWith(prefix, StringComparison.Ordinal)))
        {
            string file = Path.Combine(folder, entry.FullName[prefix.Length..]);
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            entry.ExtractToFile(file);
        }
    }

    private static ZipArchive Open(string name) => ZipFile.OpenRead(Path.Combine(Folder, $"{name}.zip"));

    private static string ReadText(string name, string file)
    {
        using ZipArchive archive = Open(name);
        using StreamReader reader = new(archive.GetEntry(file)!.Open());
        return reader.ReadToEnd();
    }
}

/// <summary>The identity of a database, as the durability markers record it, and the version of its schema.</summary>
/// <param name="ClusterTransaction">The <c>xmin</c> of the cluster's row, or 0 if the database has no peers.</param>
internal sealed record StoredDatabase(long SystemIdentifier, long Oid, long ClusterTransaction, int Schema);

/// <summary>A release's response to a GET request. A large body is recorded as its hash.</summary>
internal sealed record RecordedResponse(string Path, string? Token, int Status, string? Body, string? Sha256);
