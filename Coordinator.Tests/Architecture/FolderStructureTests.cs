using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>Checks that the folders of the product stay small and keep the direction of their dependencies.</summary>
public sealed partial class FolderStructureTests
{
    private const int MaxFilesPerFolder = 35;

    private static readonly string Server = Path.Combine(RepositoryRoot.Path, "engine", "Coordinator.Server");

    [Fact]
    public void The_servers_API_does_not_depend_on_its_hosting()
    {
        HashSet<string> hostingTypes = [.. SourcesIn("Hosting").SelectMany(file => TypeDeclaration().Matches(File.ReadAllText(file)))
            .Select(match => match.Groups[1].Value)];

        IEnumerable<string> dependencies =
            from file in SourcesIn("Api")
            from name in TypeReference().Matches(CommentOrString().Replace(File.ReadAllText(file), "")).Select(match => match.Value).Distinct()
            where hostingTypes.Contains(name)
            select $"{Path.GetFileName(file)}: {name}";

        Assert.Contains("InstanceSiloRunner", hostingTypes);
        Assert.Empty(dependencies);
    }

    [Fact]
    public void No_product_folder_has_more_than_35_source_files()
    {
        string tools = Path.Combine(RepositoryRoot.Path, "tools");
        IEnumerable<string> crowded =
            from project in RepositoryRoot.Projects
            where Path.GetFileName(project) != "Coordinator.Tests" && Path.GetDirectoryName(project) != tools
            from file in Directory.EnumerateFiles(project, "*.cs", SearchOption.AllDirectories)
            group file by Path.GetDirectoryName(file) into folder
            where folder.Count() > MaxFilesPerFolder
            select $"{folder.Key}: {folder.Count()}";

        Assert.Empty(crowded);
    }

    private static IEnumerable<string> SourcesIn(string folder) =>
        Directory.EnumerateFiles(Path.Combine(Server, folder), "*.cs", SearchOption.AllDirectories);

    [GeneratedRegex(@"^(?:internal|public) [\w ]*?(?:class|record struct|record|struct|interface|enum) (\w+)", RegexOptions.Multiline)]
    private static partial Regex TypeDeclaration();

    [GeneratedRegex(@"\b[A-Z]\w+")]
    private static partial Regex TypeReference();

    [GeneratedRegex(@"//.*|""(?:[^""\\\n]|\\.)*""")]
    private static partial Regex CommentOrString();
}
