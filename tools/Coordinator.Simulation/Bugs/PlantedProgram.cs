using System.Reflection;
using Coordinator.Simulation.Running;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// This program with a bug: compiled and loaded once more, beside itself, if the bug is in its source. Then it has types of
/// the repository anew, so only those of the base class library go in and out.
/// </summary>
internal sealed class PlantedProgram
{
    private readonly PlantedBug _bug;
    private readonly PlantedAssemblies? _assemblies;

    private PlantedProgram(PlantedBug bug)
    {
        _bug = bug;
        _assemblies = Is(bug) ? null : new PlantedAssemblies(bug);
    }

    /// <exception cref="InvalidOperationException">The lines of the bug are no longer there, or it makes no program.</exception>
    public static PlantedProgram With(PlantedBug bug) => new(bug);

    /// <summary>Whether the bug is in the source of this program, or in none.</summary>
    public static bool Is(PlantedBug bug) => bug.Changes.Count == 0 || PlantedAssemblies.NameOfOwn() == bug.Name;

    public int Run(string[] arguments, TextWriter output, TextWriter errors) => Its(CommandLine.Run)(arguments, output, errors);

    /// <inheritdoc cref="BugHunt.Hunt"/>
    public (ulong? Seed, string Invariant) Hunt(long limit) =>
        Its(HuntHere)(_bug.Name, _bug.Seed, [.. _bug.NoticedBy], _bug.IsJudgedByHistoriesAlone, limit);

    /// <summary>The static method in the program with the bug.</summary>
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
        PlantedBug bug = PlantedBugs.Named(name) with { Seed = seed, NoticedBy = noticedBy, IsJudgedByHistoriesAlone = byHistoriesAlone };
        return BugHunt.Hunt(bug, limit);
    }
}
