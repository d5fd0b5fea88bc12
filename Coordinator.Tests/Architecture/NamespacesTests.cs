using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that each part of a file's namespace is the name of a folder in the file's path, so that readers can find the
/// file. Public types are exempt because applications depend on their namespaces.
/// </summary>
public sealed partial class NamespacesTests
{
    private static readonly string[] Projects = RepositoryRoot.Projects;

    [Fact]
    public void A_namespace_matches_the_folder_path_of_its_files()
    {
        string[] strays = [.. Projects.SelectMany(StraysOf)];

        Assert.NotEmpty(Projects);
        Assert.Empty(strays);
    }

    private static IEnumerable<string> StraysOf(string project)
    {
        string name = Path.GetFileName(project);
        foreach (string file in Directory.EnumerateFiles(project, "*.cs", SearchOption.AllDirectories))
        {
            string text = File.ReadAllText(file), relative = Path.GetRelativePath(project, file);
            if (Namespace().Match(text) is not { Success: true } found
                || (name != "Coordinator.Tests" && (PublicType().IsMatch(text) || OrleansAlias().IsMatch(text))))
            {
                continue;
            }
            string claimed = found.Groups[1].Value;
            string[] folders = relative.Split(Path.DirectorySeparatorChar)[..^1];
            if (claimed != name
                && !(claimed.StartsWith($"{name}.", StringComparison.Ordinal) && claimed[(name.Length + 1)..].Split('.').All(folders.Contains)))
            {
                yield return $"{name}/{relative}: {claimed}";
            }
        }
    }

    [GeneratedRegex(@"^namespace ([\w.]+)", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^public [\w ]*\b(class|record|struct|interface|enum|delegate) ", RegexOptions.Multiline)]
    private static partial Regex PublicType();

    /// <summary>
    /// Matches the <c>Alias</c> attribute. Orleans stores the full name of a type with this attribute or sends the name
    /// to other servers.
    /// </summary>
    [GeneratedRegex(@"^\[Alias\(", RegexOptions.Multiline)]
    private static partial Regex OrleansAlias();
}
