using System.Reflection;

namespace Coordinator.Simulation.Bugs;

/// <summary>Where the sources are that this program was built from, and what the build has noted of each project.</summary>
internal static class Sources
{
    private static readonly Assembly Own = typeof(Sources).Assembly;

    /// <param name="file">From the top of the repository on.</param>
    public static string Path(string file) => System.IO.Path.Combine(Noted("Repository"), file);

    /// <summary>What the compiler was called with.</summary>
    public static string[] CompilerArguments(string project) => File.ReadAllLines(
        System.IO.Path.Combine(IntermediateFolder(project), "compiler-arguments.txt"));

    /// <summary>What source generators have added to the project.</summary>
    public static IEnumerable<string> Generated(string project)
    {
        string folder = System.IO.Path.Combine(IntermediateFolder(project), "generated");
        return Directory.Exists(folder) ? Directory.EnumerateFiles(folder, "*.cs", SearchOption.AllDirectories) : [];
    }

    private static string IntermediateFolder(string project) =>
        Noted("IntermediateFolder").Replace(Own.GetName().Name!, System.IO.Path.GetFileName(project), StringComparison.Ordinal);

    private static string Noted(string key) =>
        Own.GetCustomAttributes<AssemblyMetadataAttribute>().Single(noted => noted.Key == key).Value!;
}
