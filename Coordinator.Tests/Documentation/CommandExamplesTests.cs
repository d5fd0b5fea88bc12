using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Coordinator.Control;
using Coordinator.Tests.Control;
using Coordinator.Tests.Integrations;

namespace Coordinator.Tests.Documentation;

/// <summary>Parses every coordctl command in the documentation, and runs the self-contained ones.</summary>
public sealed partial class CommandExamplesTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    private static readonly Page[] Pages = [.. Page.Paths.Select(path => new Page(path))];

    private static readonly string[] Scripts = [.. Pages.SelectMany(page => page.Blocks("sh")).SelectMany(CommandsIn).Distinct()];

    [Fact]
    public void Every_command_in_a_shell_block_is_valid()
    {
        Assert.InRange(Scripts.Length, 20, 1000);
        Assert.All(Scripts, command => Assert.Empty(ErrorsIn(command, isComplete: true)));
    }

    [Fact]
    public void Every_command_in_the_text_is_valid_apart_from_omitted_arguments()
    {
        string[] commands =
            [.. Pages.SelectMany(page => InlineCode().Matches(page.Prose)).SelectMany(code => CommandsIn(code.Groups[1].Value.Replace('\n', ' ')))];

        Assert.InRange(commands.Length, 30, 1000);
        Assert.All(commands, command => Assert.Empty(ErrorsIn(command, isComplete: false)));
    }

    [Theory]
    [InlineData("audit --since soon", false)]
    [InlineData("audit --unknown", false)]
    [InlineData("config unknown", false)]
    [InlineData("config get", true)]
    public void An_invalid_command_is_reported(string command, bool isComplete) => Assert.NotEmpty(ErrorsIn(command, isComplete));

    [Theory]
    [InlineData("config set a b", "config put")]
    [InlineData("config list app/", "config ls")]
    public async Task A_verb_of_another_tool_suggests_the_matching_command(string command, string expected) => Assert.Contains(
        $"Did you mean \"coordctl {expected}\"?", (await new CoordctlRunner(group.Address).SendRequestAsync(WordsOf(command))).Error, StringComparison.Ordinal);

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Commands_that_need_only_a_server_run()
    {
        string[] commands = [.. Scripts.Where(command => SelfContained().IsMatch(command) && !NeedsMore().IsMatch(command))];
        Assert.InRange(commands.Length, 5, 1000);
        CoordctlRunner program = new(group.Address);

        foreach (string command in commands)
        {
            CoordctlResult result = await program.SendRequestAsync(WordsOf(command));
            // The keys, locks and jobs that an example names might not exist on this server.
            Assert.True(result.Code is ExitCode.Done or ExitCode.No, $"coordctl {command} exited with code {result.Code}: {result.Error}");
        }
    }

    private static IEnumerable<string> CommandsIn(string script) =>
        Invocation().Matches(Comment().Replace(script.Replace("\\\n", " ", StringComparison.Ordinal), "")).Select(match => match.Groups[1].Value.Trim());

    internal static string[] WordsOf(string command) => [.. Word().Matches(command).Select(word => word.Value.Trim('"', '\''))];

    private static string[] ErrorsIn(string command, bool isComplete)
    {
        ParseResult parsed = CommandLineApplication.Root.Parse(WordsOf(command), new ParserConfiguration { ResponseFileTokenReplacer = null });
        return
        [
            .. parsed.UnmatchedTokens.Select(word => $"Unknown word: {word}"),
            .. parsed.Errors.Where(error => error.SymbolResult is not { } result || !IsExcused(result)).Select(error => error.Message),
        ];

        bool IsExcused(SymbolResult result) => result is CommandResult || result.Tokens.Count == 0
            ? !isComplete
            : result.Tokens.Any(token => Placeholder().IsMatch(token.Value));
    }

    /// <summary>Matches the arguments of coordctl up to the next shell operator outside quotes.</summary>
    [GeneratedRegex("""(?<![\w/.-])coordctl ((?:"[^"\n]*"|'[^'\n]*'|\$\([^)\n]*\)|[^\n|&;<>)])+)""")]
    private static partial Regex Invocation();

    [GeneratedRegex("(^| )#.*", RegexOptions.Multiline)]
    private static partial Regex Comment();

    [GeneratedRegex("""("[^"]*"|'[^']*'|\$\([^)]*\)|\S)+""")]
    private static partial Regex Word();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex InlineCode();

    [GeneratedRegex(@"^(\$.+|[A-Z_]+)$")]
    private static partial Regex Placeholder();

    [GeneratedRegex(@"^(status|sessions|peers$|holders|held|why|audit|jobs|job (show|pause|resume|run-now)|lease|(force|request)-release"
        + "|config (get|put|rm|ls|history|diff|rollback|releases|instances)|access (get|me)|token ls)")]
    private static partial Regex SelfContained();

    /// <summary>Matches commands that need another server, a file, a shell variable or standard input.</summary>
    [GeneratedRegex(@"--database| (-e|--endpoint|--url|--ca|--token-file|--file)\b|\$|^config put \S+( --|$)")]
    private static partial Regex NeedsMore();
}
