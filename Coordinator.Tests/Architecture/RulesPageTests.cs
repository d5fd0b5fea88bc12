using System.Globalization;
using System.Text.RegularExpressions;

namespace Coordinator.Tests.Architecture;

/// <summary>
/// Checks that docs/internals/safety-rules.md contains every cited rule, and that the types and files listed as
/// enforcing each rule exist.
/// </summary>
public sealed partial class RulesPageTests
{
    private const string PagePath = "docs/internals/safety-rules.md";

    private static readonly string[] Extensions = [".cs", ".md", ".proto", ".sql", ".sh", ".yaml", ".props", ".json", ""];

    private static readonly string Page = File.ReadAllText(Path.Combine(RepositoryRoot.Path, PagePath));

    private static readonly int[] Rules = [.. Heading().Matches(Page).Select(match => Number(match.Groups[1].Value))];

    [Fact]
    public void The_rules_are_numbered_consecutively() => Assert.Equal(Enumerable.Range(1, 35), Rules);

    [Fact]
    public void Every_rule_cited_in_code_or_documentation_is_on_the_rules_page()
    {
        (string File, int Rule)[] cited = [.. TextFiles().SelectMany(
            file => CitedIn(File.ReadAllText(file)).Select(rule => (Path.GetRelativePath(RepositoryRoot.Path, file), rule)))];

        Assert.DoesNotContain(cited, citation => !Rules.Contains(citation.Rule));
        // Every safety rule is cited by the code that enforces it. If this assertion fails, the search for citations is
        // probably broken.
        Assert.Equal(Rules, cited.Where(citation => citation.File != PagePath).Select(citation => citation.Rule).Distinct().Order());
    }

    [Theory]
    [InlineData("(rule 7)", new[] { 7 })]
    [InlineData("Rules 1 to 3 and 8: all", new[] { 1, 3, 8 })]
    [InlineData("by rules 10, 11 and\n    /// 99.", new[] { 10, 11, 99 })]
    [InlineData("as rule\n// 98 says", new[] { 98 })]
    [InlineData("ruler 5, rules of 6", new int[0])]
    public void Rule_citations_are_recognized_in_every_supported_form(string text, int[] rules) => Assert.Equal(rules, CitedIn(text));

    [Fact]
    public void Every_type_and_file_listed_as_enforcing_a_rule_exists()
    {
        string[] sections = Heading().Split(Page)[1..];
        string sources = string.Join('\n', TextFiles().Where(file => file.EndsWith(".cs", StringComparison.Ordinal)
            && !file.Contains("Coordinator.Tests", StringComparison.Ordinal)
            && !file.Contains("Coordinator.Simulation", StringComparison.Ordinal)).Select(File.ReadAllText));
        HashSet<string> types = [.. Declaration().Matches(sources).Select(match => match.Groups[1].Value)];

        // Splitting at the headings yields the rule number and the rule text alternately.
        for (int i = 0; i < sections.Length; i += 2)
        {
            string[] holders = [.. Name().Matches(EnforcedIn().Match(sections[i + 1]).Value).Select(match => match.Groups[1].Value)];
            Assert.True(holders.Length > 0, $"Rule {sections[i]} lists no type or file that enforces it.");
            Assert.All(holders, name => Assert.True(
                name.Contains('/', StringComparison.Ordinal)
                    ? File.Exists(Path.Combine(RepositoryRoot.Path, name))
                    : types.Contains(name),
                $"Rule {sections[i]} lists {name}, which does not exist."));
        }
    }

    private static IEnumerable<int> CitedIn(string text) => Citation().Matches(LineStart().Replace(text, " "))
        .SelectMany(match => Digits().Matches(match.Value)).Select(match => Number(match.Value));

    /// <summary>Returns the text files of the checkout, excluding build output and server data.</summary>
    private static IEnumerable<string> TextFiles() => RepositoryRoot.Files().Where(file => Extensions.Contains(Path.GetExtension(file)));

    private static int Number(string digits) => int.Parse(digits, CultureInfo.InvariantCulture);

    [GeneratedRegex(@"^### Rule (\d+): ", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"\b[Rr]ules? \d+(?:(?:,| and| or| to) \d+)*")]
    private static partial Regex Citation();

    /// <summary>Matches a line break within a sentence, including the comment prefix of the next line.</summary>
    [GeneratedRegex(@"\s*\n\s*(?:///?|#|--|\*)?\s*")]
    private static partial Regex LineStart();

    [GeneratedRegex(@"\d+")]
    private static partial Regex Digits();

    [GeneratedRegex(@"\*\*Enforced in\*\*.*?(?=\n\n|\z)", RegexOptions.Singleline)]
    private static partial Regex EnforcedIn();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Name();

    [GeneratedRegex(@"\b(?:class|record(?: struct| class)?|struct|interface|enum) (\w+)")]
    private static partial Regex Declaration();
}
