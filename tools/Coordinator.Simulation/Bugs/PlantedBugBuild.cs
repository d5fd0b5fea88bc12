using System.Reflection;
using Coordinator.Simulation.Running;

namespace Coordinator.Simulation.Bugs;

/// <summary>A build of the simulator that contains a deliberately planted bug.</summary>
/// <remarks>
/// For a source change, the affected code is recompiled and loaded into a separate assembly load context. That context
/// has its own copies of the repository's types, so only base class library types can be passed to and from it.
/// </remarks>
internal sealed class PlantedBugBuild
{
    private readonly PlantedBug _bug;
    private readonly PlantedBugLoadContext? _assemblies;

    private PlantedBugBuild(PlantedBug bug)
    {
        _bug = bug;
        _assemblies = Is(bug) ? null : new PlantedBugLoadContext(bug);
    }

    /// <summary>Creates the simulator with a bug.</summary>
    /// <exception cref="InvalidOperationException">
    /// The bug's source lines no longer exist, or the changed code does not compile.
    /// </exception>
    public static PlantedBugBuild With(PlantedBug bug) => new(bug);

    /// <summary>Returns whether the running code already contains the bug, or the bug needs no source change.</summary>
    public static bool Is(PlantedBug bug) => bug.Changes.Count == 0 || PlantedBugLoadContext.CurrentContextName() == bug.Name;

    public int Run(string[] arguments, TextWriter output, TextWriter errors) => Its(CommandLine.Run)(arguments, output, errors);

    /// <inheritdoc cref="PlantedBugDetectionChecker.Hunt"/>
    public (ulong? Seed, string Invariant) Hunt(long limit) =>
        Its(HuntHere)(_bug.Name, _bug.Seed, [.. _bug.NoticedBy], _bug.IsJudgedByHistoriesAlone, limit);

    /// <summary>
    /// Returns a delegate for the copy of the given static method that is loaded in the planted bug's assembly load
    /// context.
    /// </summary>
    public T Its<T>(T method)
        where T : Delegate
    {
        MethodInfo own = method.Method;
        return _assemblies is null ? method : _assemblies.Its(own.DeclaringType!)
            .GetMethod(own.Name, BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)!.CreateDelegate<T>();
    }

    private static (ulong? Seed, string Invariant) HuntHere(
        string name, ulong seed, string[] noticedBy, bool byHistoriesAlone, long limit)
    {
        PlantedBug bug = PlantedBugCatalog.Named(name) with { Seed = seed, NoticedBy = noticedBy, IsJudgedByHistoriesAlone = byHistoriesAlone };
        return PlantedBugDetectionChecker.Hunt(bug, limit);
    }
}
