using System.Text.RegularExpressions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// One curl command from docs/reference/http.md and the response that the page shows below it. The words and structure
/// of the actual response must match the page. Numbers can differ, and "…" matches anything. A command that ends with
/// "&amp;" runs in the background and has no response on the page.
/// </summary>
internal sealed partial record HttpPageExample(string Command, string Response)
{
    public string Method => MethodOption().Match(Command) is { Success: true } method ? method.Groups[1].Value : "GET";

    /// <summary>The request path, without the query string.</summary>
    public string Path => Address().Match(Command).Groups[1].Value;

    /// <summary>Whether the response is an endless stream.</summary>
    public bool IsStream => Command.StartsWith("curl -N ", StringComparison.Ordinal);

    public bool IsInBackground => Command.EndsWith(" &", StringComparison.Ordinal);

    public static HttpPageExample[] AllOf(string page) =>
    [
        .. ShellBlock().Matches(page).SelectMany(block => NextExample().Split(block.Groups[1].Value))
            .Where(example => example.StartsWith("curl ", StringComparison.Ordinal))
            .Select(example => example.TrimEnd().Split('\n', 2) is [var command, var response]
                ? new HttpPageExample(command, response)
                : example.TrimEnd().EndsWith(" &", StringComparison.Ordinal)
                ? new HttpPageExample(example.TrimEnd(), "")
                : throw new FormatException($"docs/reference/http.md shows no response for this example: {example}")),
    ];

    /// <summary>
    /// Returns the command as a reader would type it, with the page's ids replaced by the ids from earlier responses.
    /// TTLs are raised to ten minutes, because a busy machine can be slow to run all examples.
    /// </summary>
    public string CommandWith(Uri silo, Dictionary<string, string> numbers) =>
        $"S={silo.GetLeftPart(UriPartial.Authority)}\nJ='Content-Type: application/json'\n"
        + Life().Replace(Id().Replace(Command, id => numbers.GetValueOrDefault(id.Value, id.Value)), "600");

    /// <summary>
    /// Returns whether the actual response matches the response on the page. Also records in <paramref name="numbers"/>
    /// which actual id corresponds to each id on the page.
    /// </summary>
    public bool Fits(string response, Dictionary<string, string> numbers)
    {
        string pattern = Regex.Escape(Response).Replace("…", "[\\s\\S]*", StringComparison.Ordinal);
        Match match = Regex.Match(response, $"^{Number().Replace(pattern, "([0-9.]+)")}$");
        if (!match.Success)
            return false;
        string[] ofThePage = [.. Number().Matches(Regex.Escape(Response)).Select(number => number.Value)];
        for (int i = 0; i < ofThePage.Length; i++)
        {
            if (Id().IsMatch(ofThePage[i]))
                numbers[ofThePage[i]] = match.Groups[i + 1].Value;
        }

        return true;
    }

    [GeneratedRegex("(?<=\"ttlSeconds\":)[0-9]+")]
    private static partial Regex Life();

    // Matches the empty line before the next curl command. Other empty lines belong to a response, because each
    // server-sent event ends with an empty line.
    [GeneratedRegex("\n\n(?=curl )")]
    private static partial Regex NextExample();

    [GeneratedRegex("-X ([A-Z]+)")]
    private static partial Regex MethodOption();

    [GeneratedRegex("\\$S(/[^ ?\"]*)")]
    private static partial Regex Address();

    [GeneratedRegex("```sh\n([\\s\\S]*?)```")]
    private static partial Regex ShellBlock();

    // Matches, in regex-escaped text, a number that is not part of a word or name and is not an HTTP status.
    [GeneratedRegex("(?<!HTTP/1\\\\\\.1\\\\ )(?<!\"status\":)(?<![A-Za-z/0-9.\\-\\[])[0-9]+(\\\\\\.[0-9]+)?(?![0-9/])")]
    private static partial Regex Number();

    // On the page, session ids and tokens start at 100.
    [GeneratedRegex("(?<![0-9.])1[0-9]{2}(?![0-9])")]
    private static partial Regex Id();
}
