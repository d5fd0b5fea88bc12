using System.Reflection;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// Locates the sources from which the simulator was built, and the data that the build recorded for each project.
/// </summary>
internal static class SourceLocator
{
    private static readonly Assembly Own = typeof(SourceLocator).Assembly;

    /// <summary>Returns the full path of a file.</summary>
    /// <param name="file">The path relative to the repository root.</param>
    public static string Path(string file) => System.IO.Path.Combine(ReadMetadata("Repository"), file);

    /// <summary>Returns the arguments with which the build called the compiler.</summary>
    public static string[] CompilerArguments(string project) => File.ReadAllLines(
        System.IO.Path.Combine(IntermediateFolder(project), "compiler-arguments.txt"));

    /// <summary>Returns the files that source generators added to a project.</summary>
    public static IEnumerable<string> Generated(string project)
    {
        string folder = System.IO.Path.Combine(IntermediateFolder(project), "generated");
        return Directory.Exists(folder) ? Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories) : [];
    }

    private static string IntermediateFolder(string project) =>
        ReadMetadata("IntermediateFolder").Replace(Own.GetName().Name!, System.IO.Path.GetFileName(project), StringComparison.Ordinal);

    private static string ReadMetadata(string key) =>
        Own.GetCustomAttributes<AssemblyMetadataAttribute>().Single(noted => noted.Key == key).Value!;
}
