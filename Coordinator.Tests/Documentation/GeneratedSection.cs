using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Documentation;

/// <summary>
/// The text between the comments "generated: NAME" and "end" in a page. With COORDINATOR_UPDATE_DOCS=1, a test rewrites
/// the text before it compares the text with the program.
/// </summary>
internal sealed class GeneratedSection(string path, string name)
{
    private const string UpdateVariable = "COORDINATOR_UPDATE_DOCS";

    /// <summary>Checks that the section is a table with exactly these rows.</summary>
    public void AssertRows(string[] header, IEnumerable<string[]> rows) =>
        AssertLines([Row(header), $"|{string.Concat(header.Select(_ => "---|"))}", .. rows.Select(Row)]);

    /// <summary>Checks that the section has exactly these lines, apart from empty ones.</summary>
    public void AssertLines(string[] lines)
    {
        if (Environment.GetEnvironmentVariable(UpdateVariable) == "1")
        {
            (string before, _, string after) = Read();
            File.WriteAllText(Path.Combine(RepositoryRoot.Path, path), $"{before}\n{string.Join('\n', lines).Trim()}\n\n{after}");
        }

        string[] expected = [.. lines.Where(line => line.Length > 0)];
        string[] actual = Read().Lines;
        Assert.True(
            expected.SequenceEqual(actual),
            $"The section '{name}' in {path} is outdated. Run this test with {UpdateVariable}=1 to update it.\n"
            + string.Join('\n', actual.Except(expected).Select(line => $"- {line}").Concat(expected.Except(actual).Select(line => $"+ {line}"))));
    }

    /// <summary>Checks a table that has an additional last column, whose text is written in the page.</summary>
    public void AssertDescribedRows(string[] header, IReadOnlyList<string[]> rows)
    {
        Dictionary<string, string> descriptions = Read().Lines.Skip(2).Select(line => line[1..^1].Split('|'))
            .ToDictionary(cells => cells[0].Trim(), cells => cells[^1].Trim());
        string DescriptionOf(string[] row) => descriptions.GetValueOrDefault(row[0], "");

        AssertRows([.. header, "Description"], rows.Select(row => row.Append(DescriptionOf(row)).ToArray()));
        Assert.All(rows, row => Assert.True(DescriptionOf(row).Length > 0, $"{row[0]} needs a description in {path}."));
    }

    private static string Row(string[] cells) => $"| {string.Join(" | ", cells)} |";

    private (string Before, string[] Lines, string After) Read()
    {
        string text = new Page(path).Text;
        string marker = $"<!-- generated: {name} -->\n";
        Assert.Contains(marker, text, StringComparison.Ordinal);
        int start = text.IndexOf(marker, StringComparison.Ordinal) + marker.Length;
        int end = text.IndexOf("<!-- end -->", start, StringComparison.Ordinal);
        return (text[..start], text[start..end].Split('\n', StringSplitOptions.RemoveEmptyEntries), text[end..]);
    }
}
