using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that a namespace names only folders that contain the file, so that the namespace leads readers to the file.
/// Public types are exempt because applications depend on their namespaces.
/// </summary>
public sealed partial class NamespacesTests
{
    private static readonly string[] Projects = RepositoryRoot.Projects;

    [Fact]
    public void A_namespace_names_only_folders_that_contain_its_files()
    {
        string[] strays = [.. Projects.SelectMany(StraysOf)];

        Assert.NotEmpty(Projects);
        Assert.Empty(strays);
    }

    private static IEnumerable<string> StraysOf(string project)
    {
        string name = Path.GetFileName(project);
        string root = XDocument.Load(Path.Combine(project, name + ".csproj")).Descendants("RootNamespace").FirstOrDefault()?.Value ?? name;
        foreach (string file in Directory.EnumerateFiles(project, "*.cs", SearchOption.AllDirectories))
        {
            string text = File.ReadAllText(file), relative = Path.GetRelativePath(project, file);
            if (Namespace().Match(text) is not { Success: true } found || (name != "Coordinator.Tests" && PublicType().IsMatch(text)))
                continue;
            string claimed = found.Groups[1].Value;
            string[] folders = relative.Split(Path.DirectorySeparatorChar)[..^1];
            if (claimed != root
                && !(claimed.StartsWith($"{root}.", StringComparison.Ordinal) && claimed[(root.Length + 1)..].Split('.').All(folders.Contains)))
            {
                yield return $"{name}/{relative}: {claimed}";
            }
        }
    }

    [GeneratedRegex(@"^namespace ([\w.]+)", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^public [\w ]*\b(class|record|struct|interface|enum|delegate) ", RegexOptions.Multiline)]
    private static partial Regex PublicType();
}
