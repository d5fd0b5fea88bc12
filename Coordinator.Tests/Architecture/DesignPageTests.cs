using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that the folders and types that docs/design.md names in its description of a request exist.
/// </summary>
public sealed partial class DesignPageTests
{
    private static readonly string Page = File.ReadAllText(Path.Combine(RepositoryRoot.Path, "docs/design.md"));

    /// <summary>
    /// Under each project name, the diagram lists the folders and types that a request passes through.
    /// </summary>
    [Fact]
    public void The_diagram_shows_only_folders_and_types_that_exist()
    {
        string drawing = Page.Split("```text", 2)[1].Split("```", 2)[0];
        string project = "";
        List<string> shown = [];
        foreach (string line in drawing.Split('\n'))
        {
            if (ProjectLine().Match(line) is { Success: true } begins)
                project = begins.Groups[1].Value;
            else if (PlaceLine().Match(line) is { Success: true } place)
                shown.Add($"{project}/{place.Groups[1].Value}");
        }

        Assert.InRange(shown.Count, 8, 100);
        Assert.All(shown, place => Assert.True(Exists(place), place));
    }

    [Fact]
    public void The_text_mentions_only_folders_and_types_that_exist()
    {
        string[] named = [.. PlaceInText().Matches(Page).Select(match => "Coordinator." + match.Groups[1].Value)];

        Assert.NotEmpty(named);
        Assert.All(named, place => Assert.True(Exists(place), place));
    }

    private static bool Exists(string place)
    {
        string[] parts = place.TrimEnd('/').Split('/', 2);
        string path = Path.Combine(RepositoryRoot.Projects.Single(project => Path.GetFileName(project) == parts[0]), parts[1]);
        return Directory.Exists(path) || File.Exists(path + ".cs");
    }

    [GeneratedRegex(@"^  (Coordinator\.[A-Za-z]+)")]
    private static partial Regex ProjectLine();

    [GeneratedRegex(@"^    ([A-Z][A-Za-z]+/(?:[A-Z][A-Za-z]+)?)")]
    private static partial Regex PlaceLine();

    [GeneratedRegex(@"`((?:Client|Contracts|Grains|Installation|Peers|Raft|Replica|Server|Silo|Simulation)/[A-Z][A-Za-z/]+)")]
    private static partial Regex PlaceInText();
}
