using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Coordinator.Tests.TestOrder", "Coordinator.Tests")]

namespace Coordinator.Tests;

/// <summary>
/// Keeps the processors busy to the end. It begins with the collections of many classes, whose tests run one after the other: one that began
/// last would run on alone. Then each folder's classes are spread evenly, so that those that wait run beside those that compute.
/// The folders whose tests are all short come last.
/// </summary>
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

    /// <summary>Null: it is a collection of many classes. That of one class is called "Test collection for Coordinator.Tests.Folder.Class".</summary>
    private static string? FolderOf(ITestCollection collection) =>
        collection.CollectionDefinition is null ? collection.DisplayName.Split('.').ElementAtOrDefault(2) ?? "" : null;
}
