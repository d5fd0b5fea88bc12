using System.Text.RegularExpressions;
using Coordinator.Tests.Raft;

namespace Coordinator.Tests.Client;

/// <summary>
/// Checks that the C# examples in the documentation match the compiled code in <see cref="PageExamples"/>.
/// </summary>
public sealed partial class PageExamplesTests
{
    private static readonly string Compiled = WordsOf(string.Join('\n', Directory
        .GetFiles(ProjectFiles.PathOf("Coordinator.Tests/Client"), "PageExamples*.cs").Select(File.ReadAllText)));

    [Theory]
    [InlineData("README.md", 3)]
    [InlineData("docs/in-application.md", 6)]
    [InlineData("docs/managed-postgresql.md", 1)]
    [InlineData("integrations/Coordinator.InApplication/README.md", 1)]
    [InlineData("docs/packages.md", 2)]
    [InlineData("docs/client.md", 11)]
    [InlineData("docs/fences.md", 3)]
    [InlineData("docs/distributedlock.md", 1)]
    [InlineData("integrations/Coordinator.Fences.Npgsql/README.md", 1)]
    [InlineData("integrations/Coordinator.Fences.EntityFrameworkCore/README.md", 1)]
    [InlineData("integrations/Coordinator.DistributedLock/README.md", 1)]
    [InlineData("docs/configuration.md", 7)]
    [InlineData("docs/services.md", 7)]
    [InlineData("docs/jobs.md", 7)]
    [InlineData("docs/appsettings.md", 3)]
    [InlineData("docs/releases.md", 2)]
    [InlineData("docs/cluster.md", 1)]
    [InlineData("docs/orleans.md", 4)]
    [InlineData("docs/orleans-providers.md", 2)]
    [InlineData("integrations/Coordinator.Hosting/README.md", 3)]
    [InlineData("integrations/Coordinator.Providers.Orleans/README.md", 1)]
    [InlineData("integrations/Coordinator.Configuration/README.md", 1)]
    [InlineData("docs/metrics.md", 1)]
    [InlineData("docs/moving.md", 2)]
    [InlineData("docs/testkit.md", 5)]
    [InlineData("integrations/Coordinator.Testing/README.md", 1)]
    [InlineData("integrations/Coordinator.Hosting.Aspire/README.md", 1)]
    [InlineData("docs/containers.md", 1)]
    public void The_examples_of_a_page_compile_as_written(string page, int count)
    {
        // The fenced grain example needs an interface and a silo, so TestGrains covers it instead.
        string[] examples = [.. ProjectFiles.Read(page).Split("```csharp\n").Skip(1).Select(part => part.Split("```")[0])
            .Where(example => !example.StartsWith("public ", StringComparison.Ordinal))];
        Assert.Equal(count, examples.Length);
        Assert.All(examples, example => Assert.Contains(
            WordsOf(UsingLine().Replace(example, "")), Compiled, StringComparison.Ordinal));
    }

    [Fact]
    public void The_calls_in_the_tables_of_the_migration_page_compile()
    {
        string[] calls = [.. InlineCode().Matches(ProjectFiles.Read("docs/moving.md")).Select(match => match.Groups[1].Value)];
        Assert.InRange(calls.Length, 10, 50);
        Assert.All(calls, call => Assert.Contains(call, Compiled, StringComparison.Ordinal));
    }

    [GeneratedRegex(@"`((?:client|builder)\.[^`]+)`")]
    private static partial Regex InlineCode();

    /// <summary>
    /// Matches a using directive. The compiled examples have all their directives at the top of the file.
    /// </summary>
    [GeneratedRegex(@"^using [A-Za-z.]+;\n", RegexOptions.Multiline)]
    private static partial Regex UsingLine();

    private static string WordsOf(string text) =>
        string.Join(' ', text.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));
}
