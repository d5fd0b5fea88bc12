using System.Reflection;
using System.Runtime.Loader;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// An assembly load context for recompiled assemblies that contain a deliberately planted bug. The context also loads
/// the repository's assemblies that depend on the recompiled ones. Unaffected assemblies are shared with the default
/// context.
/// </summary>
internal sealed class PlantedBugLoadContext : AssemblyLoadContext
{
    private readonly Dictionary<string, byte[]> _changed;

    public PlantedBugLoadContext(PlantedBug bug)
        : base(bug.Name) => _changed = bug.Changes.GroupBy(change => change.Project)
            .ToDictionary(project => Path.GetFileName(project.Key), project => ProjectCompiler.Compile(project.Key, project));

    /// <summary>
    /// Returns the name of the current assembly load context. If this code runs with a planted bug, the context has the
    /// name of the bug.
    /// </summary>
    public static string? CurrentContextName() => GetLoadContext(typeof(PlantedBugLoadContext).Assembly)!.Name;

    public Type Its(Type type) => LoadFromAssemblyName(type.Assembly.GetName()).GetType(type.FullName!, throwOnError: true)!;

    protected override Assembly? Load(AssemblyName assemblyName)
    {
        if (_changed.TryGetValue(assemblyName.Name!, out byte[]? changed))
            return LoadFromStream(new MemoryStream(changed));
        return IsAffected(assemblyName.Name!) ? LoadFromAssemblyPath(PathOf(assemblyName.Name!)) : null;
    }

    private static string PathOf(string name) => Path.Combine(AppContext.BaseDirectory, $"{name}.dll");

    private bool IsAffected(string name) => _changed.ContainsKey(name)
        || (name.StartsWith("Coordinator.", StringComparison.Ordinal) && File.Exists(PathOf(name))
            && Default.LoadFromAssemblyName(new AssemblyName(name)).GetReferencedAssemblies().Any(used => IsAffected(used.Name!)));
}
