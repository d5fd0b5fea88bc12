namespace Coordinator.Tests.Raft;

/// <summary>Locates repository files by searching upward from the test directory.</summary>
internal static class ProjectFiles
{
    public static string PathOf(string relative)
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, "Coordinator.sln")))
        {
            folder = folder.Parent;
        }

        Assert.True(folder is not null, $"no Coordinator.sln above {AppContext.BaseDirectory}");
        return Path.Combine(folder.FullName, relative);
    }

    public static string Read(string relative) => File.ReadAllText(PathOf(relative)).ReplaceLineEndings("\n");
}
