using System.Text.RegularExpressions;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Documentation;

/// <summary>A Markdown page of the user documentation.</summary>
internal sealed partial class Page
{
    public Page(string path) => Text = File.ReadAllText(Path.Combine(RepositoryRoot.Path, path)).ReplaceLineEndings("\n");

    private Page()
    {
    }

    /// <summary>The paths of the README, the manual and the package readmes, relative to the repository.</summary>
    public static IReadOnlyList<string> Paths { get; } =
    [
        .. RepositoryRoot.Files().Select(file => Path.GetRelativePath(RepositoryRoot.Path, file).Replace('\\', '/'))
            .Where(file => UserPage().IsMatch(file)).Order(StringComparer.Ordinal),
    ];

    public string Text { get; private init; } = "";

    /// <summary>The text outside the code blocks.</summary>
    public string Prose => CodeBlock().Replace(Text, "");

    /// <summary>Creates a page that is not in the checkout.</summary>
    public static Page WithText(string text) => new() { Text = text.ReplaceLineEndings("\n") };

    /// <summary>Returns the contents of the code blocks in the given language.</summary>
    public IEnumerable<string> Blocks(string language) =>
        CodeBlock().Matches(Text).Where(block => block.Groups["language"].Value == language).Select(block => block.Groups["code"].Value);

    [GeneratedRegex(@"^(README|docs/.+|integrations/[^/]+/README)\.md$")]
    private static partial Regex UserPage();

    [GeneratedRegex(@"^ *```(?<language>\w*)\n(?<code>.*?)^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();
}
