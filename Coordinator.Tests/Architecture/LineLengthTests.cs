namespace Coordinator.Tests.Architecture;

/// <summary>Enforces the line length in .editorconfig, which <c>dotnet format</c> does not check.</summary>
public sealed class LineLengthTests
{
    private const int MaxCodeColumns = 160;
    private const int MaxCommentColumns = 120;
    private const string RawQuotes = "\"\"\"";

    [Fact]
    public void Code_and_comment_lines_do_not_exceed_the_maximum_length()
    {
        string[] files = [.. RepositoryRoot.Files().Where(file => Path.GetExtension(file) == ".cs")];

        Assert.NotEmpty(files);
        Assert.Empty(files.SelectMany(LongLinesOf));
    }

    /// <summary>Skips raw string literals, because a line break would change their value.</summary>
    private static IEnumerable<string> LongLinesOf(string file)
    {
        bool isInRawString = false;
        foreach ((int index, string line) in File.ReadLines(file).Index())
        {
            int delimiters = line.AsSpan().Count(RawQuotes);
            int limit = line.AsSpan().TrimStart().StartsWith("//") ? MaxCommentColumns : MaxCodeColumns;
            if (!isInRawString && delimiters == 0 && line.Length > limit)
                yield return $"{Path.GetRelativePath(RepositoryRoot.Path, file)}:{index + 1}";
            isInRawString ^= delimiters % 2 == 1;
        }
    }
}
