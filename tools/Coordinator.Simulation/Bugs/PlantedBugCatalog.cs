namespace Coordinator.Simulation.Bugs;

/// <summary>The bugs that the simulator must detect, loaded from the Markdown pages in this folder.</summary>
internal static class PlantedBugCatalog
{
    private static readonly Lazy<IReadOnlyList<PlantedBug>> Read = new(() =>
    [
        .. Directory.EnumerateFiles(SourceLocator.Path("tools/Coordinator.Simulation/Bugs"), "*.md").Order(StringComparer.Ordinal)
            .SelectMany(path => PlantedBugPageParser.Read(Path.GetFileName(path), File.ReadAllLines(path))),
    ]);

    public static IReadOnlyList<PlantedBug> All => Read.Value;

    public static PlantedBug Named(string name) => All.Single(bug => bug.Name == name);
}
