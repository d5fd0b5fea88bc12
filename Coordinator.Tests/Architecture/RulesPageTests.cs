using System.Globalization;
using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>docs/rules.md has every rule that is cited anywhere, and says truly where each is held.</summary>
public sealed partial class RulesPageTests
{
    private const string PagePath = "docs/rules.md";

    private static readonly string[] Extensions = [".cs", ".md", ".proto", ".sql", ".sh", ".yaml", ".props", ".json", ""];

    private static readonly string Page = File.ReadAllText(Path.Combine(RepositoryRoot.Path, PagePath));

    private static readonly int[] Rules = [.. Heading().Matches(Page).Select(match => Number(match.Groups[1].Value))];

    [Fact]
    public void The_rules_are_numbered_without_a_gap() => Assert.Equal(Enumerable.Range(1, 30), Rules);

    [Fact]
    public void Every_rule_that_code_or_a_page_cites_is_on_the_page()
    {
        (string File, int Rule)[] cited = [.. TextFiles().SelectMany(
            file => CitedIn(File.ReadAllText(file)).Select(rule => (Path.GetRelativePath(RepositoryRoot.Path, file), rule)))];

        Assert.DoesNotContain(cited, citation => !Rules.Contains(citation.Rule));
        // Each of them is held somewhere, so each is cited: otherwise the search is wrong, not the code.
        Assert.Equal(Rules, cited.Where(citation => citation.File != PagePath).Select(citation => citation.Rule).Distinct().Order());
    }

    [Theory]
    [InlineData("(rule 7)", new[] { 7 })]
    [InlineData("Rules 1 to 3 and 8: all", new[] { 1, 3, 8 })]
    [InlineData("by rules 10, 11 and\n    /// 99.", new[] { 10, 11, 99 })]
    [InlineData("as rule\n// 98 says", new[] { 98 })]
    [InlineData("ruler 5, rules of 6", new int[0])]
    public void A_citation_is_found_however_it_is_written(string text, int[] rules) => Assert.Equal(rules, CitedIn(text));

    [Fact]
    public void Every_type_and_file_that_is_said_to_hold_a_rule_exists()
    {
        string[] sections = Heading().Split(Page)[1..];
        string sources = string.Join('\n', TextFiles().Where(file => file.EndsWith(".cs", StringComparison.Ordinal)
            && !file.Contains("Coordinator.Tests", StringComparison.Ordinal)
            && !file.Contains("Coordinator.Simulation", StringComparison.Ordinal)).Select(File.ReadAllText));
        HashSet<string> types = [.. Declaration().Matches(sources).Select(match => match.Groups[1].Value)];

        // What is split at a heading comes as number and text in turn.
        for (int i = 0; i < sections.Length; i += 2)
        {
            string[] holders = [.. Name().Matches(HeldIn().Match(sections[i + 1]).Value).Select(match => match.Groups[1].Value)];
            Assert.True(holders.Length > 0, $"Rule {sections[i]} is held nowhere.");
            Assert.All(holders, name => Assert.True(
                name.Contains('/', StringComparison.Ordinal)
                    ? File.Exists(Path.Combine(RepositoryRoot.Path, name))
                    : types.Contains(name),
                $"Rule {sections[i]} is said to be held in {name}, which does not exist."));
        }
    }

    private static IEnumerable<int> CitedIn(string text) => Citation().Matches(LineStart().Replace(text, " "))
        .SelectMany(match => Digits().Matches(match.Value)).Select(match => Number(match.Value));

    /// <summary>Of the checkout, without what the build makes and a silo stores.</summary>
    private static IEnumerable<string> TextFiles() => RepositoryRoot.Files().Where(file => Extensions.Contains(Path.GetExtension(file)));

    private static int Number(string digits) => int.Parse(digits, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"^### Rule (\d+): ", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"\b[Rr]ules? \d+(?:(?:,| and| or| to) \d+)*")]
    private static partial Regex Citation();

    /// <summary>Where a sentence goes on in the next line, behind the signs of a comment.</summary>
    [GeneratedRegex(@"\s*\n\s*(?:///?|#|--|\*)?\s*")]
    private static partial Regex LineStart();

    [GeneratedRegex(@"\d+")]
    private static partial Regex Digits();

    [GeneratedRegex(@"\*\*Held in\*\*.*?(?=\n\n|\z)", RegexOptions.Singleline)]
    private static partial Regex HeldIn();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Name();

    [GeneratedRegex(@"\b(?:class|record(?: struct| class)?|struct|interface|enum) (\w+)")]
    private static partial Regex Declaration();
}
