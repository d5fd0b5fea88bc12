namespace Coordinator.Tests.Architecture;

/// <summary>Locates the checkout that these tests were built from.</summary>
internal static class RepositoryRoot
{
    private static readonly string[] ContentFolders = ["deploy", "docs", "samples", "scripts"];
    private static readonly string[] ProjectParents = ["", "engine", "integrations", "tools"];

    public static string Path { get; } = Find();

    /// <summary>The directories of all projects except the samples.</summary>
    public static string[] Projects { get; } =
        [.. ProjectParents.SelectMany(folder => Directory.GetDirectories(System.IO.Path.Combine(Path, folder), "Coordinator.*"))];

    /// <summary>All files of the checkout, except build output and server data.</summary>
    public static IEnumerable<string> Files() => Projects
        .Concat(ContentFolders.Select(folder => System.IO.Path.Combine(Path, folder)))
        .SelectMany(folder => Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories))
        .Concat(Directory.EnumerateFiles(Path));

    private static string Find()
    {
        for (DirectoryInfo? folder = new(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(System.IO.Path.Combine(folder.FullName, "Coordinator.sln")))
                return folder.FullName;
        }
        throw new InvalidOperationException($"Coordinator.sln was not found in {AppContext.BaseDirectory} or any parent folder.");
    }
}
