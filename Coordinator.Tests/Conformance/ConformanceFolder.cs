namespace Coordinator.Tests.Conformance;

/// <summary>
/// Locates the public conformance data, either in <c>../shared/conformance</c> or in the folder that
/// COORDINATOR_CONFORMANCE names. The data is not part of the repository, and tests that need it are skipped if it is
/// missing.
/// </summary>
internal static class ConformanceFolder
{
    private const string Variable = "COORDINATOR_CONFORMANCE";

    public static string Path { get; } = Find();

    public static string? SkipReason(string part) => Directory.Exists(Of(part))
        ? null
        : $"No conformance data was found in {Of(part)}. Set {Variable} to a folder that contains {part}.";

    public static string Of(string part) => System.IO.Path.Combine(Path, part);

    /// <summary>Returns the names of all files in one subfolder of the conformance data, in ordinal order.</summary>
    public static TheoryData<string> FilesOf(string part)
    {
        TheoryData<string> files = [];
        string[] paths = Directory.GetFiles(Of(part));
        Array.Sort(paths, StringComparer.Ordinal);
        foreach (string path in paths)
        {
            files.Add(System.IO.Path.GetFileName(path));
        }

        return files;
    }

    private static string Find()
    {
        string? named = Environment.GetEnvironmentVariable(Variable);
        if (!string.IsNullOrEmpty(named))
        {
            return named;
        }

        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(System.IO.Path.Combine(folder.FullName, "Coordinator.sln")))
        {
            folder = folder.Parent;
        }

        string root = folder?.FullName ?? AppContext.BaseDirectory;
        return System.IO.Path.GetFullPath(System.IO.Path.Combine(root, "..", "shared", "conformance"));
    }
}
