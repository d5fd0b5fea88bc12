using System.Reflection;
using System.Text.RegularExpressions;
using Coordinator.Tests.Architecture;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Telemetry;

/// <summary>Tests that <c>docs/events.md</c> documents each log event with its level.</summary>
public sealed partial class EventsPageTests
{
    /// <summary>
    /// The assemblies of the silo and all packages, so that new packages are included automatically. The test assembly
    /// is excluded because it shares some of their source files.
    /// </summary>
    private static readonly Assembly[] Programs =
        [.. Directory.GetFiles(AppContext.BaseDirectory, "Coordinator.*.dll").Select(Assembly.LoadFrom).Except([typeof(EventsPageTests).Assembly])];

    [Fact]
    public void The_events_page_documents_exactly_the_existing_events()
    {
        LoggerMessageAttribute[] events = [.. Programs.SelectMany(program => program.GetTypes())
            .SelectMany(
                type => type.GetMethods(BindingFlags.Static | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly))
            .Select(method => method.GetCustomAttribute<LoggerMessageAttribute>()).OfType<LoggerMessageAttribute>().OrderBy(one => one.EventId)];
        Assert.InRange(events.Length, 170, 10_000);
        Assert.Distinct(events.Select(one => one.EventId));

        Dictionary<int, string> page = Row().Matches(File.ReadAllText(Path.Combine(RepositoryRoot.Path, "docs/events.md")))
            .ToDictionary(row => int.Parse(row.Groups[1].ValueSpan, System.Globalization.CultureInfo.InvariantCulture), row => row.Groups[2].Value);
        Assert.Equal(events.Select(one => one.EventId), page.Keys.Order());
        // Skip events whose level is chosen at run time.
        Assert.All(events.Where(one => one.Level != LogLevel.None), one => Assert.Equal($"{one.EventId} {one.Level}", $"{one.EventId} {page[one.EventId]}"));
    }

    [GeneratedRegex(@"^\| (\d{4}) \| (\w+) \| \S", RegexOptions.Multiline)]
    private static partial Regex Row();
}
