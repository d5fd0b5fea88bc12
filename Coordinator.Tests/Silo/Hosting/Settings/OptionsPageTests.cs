using System.Text.RegularExpressions;
using Coordinator.Silo.Hosting;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Silo;

/// <summary>
/// Tests that every silo option is listed in a table in docs/options.md or in a page that it links to.
/// </summary>
public sealed partial class OptionsPageTests
{
    private static readonly string[] Pages = ["options", "orleans", "cluster", "encryption", "access", "backup"];

    [Fact]
    public void Every_option_is_listed_in_a_table()
    {
        HashSet<string> listed = [.. Pages.SelectMany(page => Row().Matches(File.ReadAllText(Path.Combine(RepositoryRoot.Path, $"docs/{page}.md"))))
            .SelectMany(row => Name().Matches(row.Value)).Select(name => name.Groups[1].Value.Replace(":NAME", "", StringComparison.Ordinal))];
        // docs/orleans.md lists its options without the "Orleans:" prefix. The names of list options contain an item
        // index, which is removed before the comparison.
        string[] missing = [.. OptionsReader.Names().Select(name => Item().Replace(name, ""))
            .Where(name => !listed.Contains(name) && !listed.Contains(name.Replace("Orleans:", "", StringComparison.Ordinal)))];
        Assert.Empty(missing);
    }

    [GeneratedRegex(@"^\| `[^|]+\|", RegexOptions.Multiline)]
    private static partial Regex Row();

    [GeneratedRegex("`([A-Za-z:]+)`")]
    private static partial Regex Name();

    [GeneratedRegex(@":\d+.*$")]
    private static partial Regex Item();
}
