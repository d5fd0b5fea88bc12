using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Coordinator.Tests.TestOrder", "Coordinator.Tests")]

namespace Coordinator.Tests;

/// <summary>Orders test collections so that all processors stay busy until the end of the run.</summary>
/// <remarks>
/// Collections with many classes start first, because their tests run sequentially and would otherwise still be running
/// after all other tests have finished. The classes of each folder are then spread evenly across the run, so that tests
/// that mostly wait run alongside CPU-bound tests. Folders with only short tests run last.
/// </remarks>
public sealed class TestOrder : ITestCollectionOrderer
{
    private static readonly string[] ShortFolders =
        ["Architecture", "Benchmarks", "Conformance", "Contracts", "Installation", "Linearizability", "Raft", "Replica", "Storage", "Telemetry"];

    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) => testCollections
        .OrderBy(collection => collection.DisplayName, StringComparer.Ordinal)
        .GroupBy(FolderOf)
        .SelectMany(folder => folder.Select((collection, place) => (collection, Start: StartOf(folder.Key) + ((double)place / folder.Count()))))
        .OrderBy(one => one.Start)
        .Select(one => one.collection);

    private static int StartOf(string? folder) => folder is null ? 0 : ShortFolders.Contains(folder) ? 2 : 1;

    /// <summary>
    /// Returns the collection's test folder, or null for a collection of many classes. A single-class collection is
    /// named "Test collection for Coordinator.Tests.Folder.Class".
    /// </summary>
    private static string? FolderOf(ITestCollection collection) =>
        collection.CollectionDefinition is null ? collection.DisplayName.Split('.').ElementAtOrDefault(2) ?? "" : null;
}
