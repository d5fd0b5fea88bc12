using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that every link in the documentation points to an existing file and heading. Also checks that code, scripts
/// and templates mention only existing pages.
/// </summary>
public sealed partial class PageLinksTests
{
    private static readonly string[] Named = [".cs", ".yml", ".yaml", ".tpl", ".json", ".service", ".csproj", ".targets", ".props", ".js", ".md", ""];

    [Fact]
    public void Every_link_in_a_page_points_to_an_existing_file_and_heading()
    {
        Dictionary<string, string> pages = Files(".md").ToDictionary(path => path, path => CodeBlock().Replace(File.ReadAllText(path), ""));
        Assert.InRange(pages.Count, 40, 1000);
        string[] broken =
        [
            .. from page in pages
               from Match link in Link().Matches(page.Value)
               let target = Path.GetFullPath(Path.Combine(Path.GetDirectoryName(page.Key)!, link.Groups["path"].Value))
               let whole = link.Groups["path"].Length == 0 ? page.Key : target
               let heading = link.Groups["heading"].Value
               where !Path.Exists(whole) || (heading.Length > 0 && pages.TryGetValue(whole, out string? text) && !HeadingsIn(text).Contains(heading))
               select $"{Path.GetRelativePath(RepositoryRoot.Path, page.Key)}: {link.Value}",
        ];
        Assert.Empty(broken);
    }

    [Fact]
    public void Every_page_mentioned_in_code_or_scripts_exists()
    {
        string[] named = [.. Named.SelectMany(Files).SelectMany(path => PageName().Matches(File.ReadAllText(path))).Select(match => match.Value).Distinct()];
        Assert.NotEmpty(named);
        Assert.All(named, page => Assert.True(File.Exists(Path.Combine(RepositoryRoot.Path, page)), page));
    }

    [Fact]
    public void Every_path_mentioned_in_the_contributing_guide_exists()
    {
        string[] folders = [.. Folder().Matches(File.ReadAllText(Path.Combine(RepositoryRoot.Path, "CONTRIBUTING.md"))).Select(match => match.Groups[1].Value)];
        Assert.NotEmpty(folders);
        Assert.All(folders, folder => Assert.True(Path.Exists(Path.Combine(RepositoryRoot.Path, folder)), folder));
    }

    private static IEnumerable<string> Files(string extension) => RepositoryRoot.Files().Where(file => Path.GetExtension(file) == extension);

    /// <summary>
    /// Returns the heading anchors as GitHub generates them: lowercase, without punctuation, with hyphens for spaces
    /// and with a numeric suffix on duplicates. Explicit HTML anchors are included.
    /// </summary>
    private static HashSet<string> HeadingsIn(string text)
    {
        HashSet<string> headings = [.. Anchor().Matches(text).Select(anchor => anchor.Groups[1].Value)];
        foreach (Match heading in Heading().Matches(text))
        {
            string name = Sign().Replace(LinkText().Replace(heading.Groups[1].Value, "$1").Trim().ToLowerInvariant(), "").Replace(' ', '-');
            for (int i = 0; !headings.Add(i == 0 ? name : $"{name}-{i}"); i++)
            {
            }
        }
        return headings;
    }

    [GeneratedRegex(@"```[\s\S]*?```")]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"\]\((?![a-z]+:)(?<path>[^)#\s]*)(?:#(?<heading>[^)\s]+))?\)")]
    private static partial Regex Link();

    [GeneratedRegex("<a id=\"([^\"]+)\">")]
    private static partial Regex Anchor();

    [GeneratedRegex(@"^#+ (.*)$", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"\[([^\]]*)\]\([^)]*\)")]
    private static partial Regex LinkText();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex Sign();

    [GeneratedRegex(@"`((?:Coordinator\.|engine/|integrations/|tools/)[A-Za-z./]+)`")]
    private static partial Regex Folder();

    [GeneratedRegex(@"\bdocs/[a-z/-]+\.md\b")]
    private static partial Regex PageName();
}
