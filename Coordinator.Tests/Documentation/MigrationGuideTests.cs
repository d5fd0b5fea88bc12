using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Tests.Control;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Raft;

namespace Coordinator.Tests.Documentation;

/// <summary>Checks that the examples in docs/guides/migrating.md behave as the page describes.</summary>
public sealed partial class MigrationGuideTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task All_calls_and_commands_on_the_page_succeed()
    {
        await MigrationExamples.RunAsync(group.Client);

        string folder = Directory.CreateTempSubdirectory("moving-").FullName;
        await File.WriteAllTextAsync(Path.Combine(folder, "exported.json"), """{ "Shop": { "Currency": "EUR" } }""");
        long revision = (await group.Client.Configuration.PutAsync("app/size", "11")).Revision;
        // The example above already ran the job, so the minimum hold time of its lock prevents a second run.
        Assert.Null(await group.Client.Locks.TryAcquireAsync("jobs/nightly"));
        string[] commands = [.. Command().Matches(ProjectFiles.Read("docs/guides/migrating.md")).Select(match => match.Groups[1].Value)];
        Assert.InRange(commands.Length, 10, 50);
        CoordctlRunner program = new(group.Address);
        foreach (string command in commands)
        {
            string[] words = [.. Word().Matches(command).Select(match => match.Value.Trim('"')).Select(word => word switch
            {
                "N" => revision.ToString(CultureInfo.InvariantCulture),
                _ when word.EndsWith(".json", StringComparison.Ordinal) || word.EndsWith(".snapshot", StringComparison.Ordinal) => Path.Combine(folder, word),
                _ => word,
            })];
            Assert.True(await (words.Contains("--") ? program.ExitCodeAsync(words) : program.RunHereAsync(words)) == 0, command);
        }
        Directory.Delete(folder, recursive: true);
    }

    [Fact]
    public void All_calls_in_the_tables_are_part_of_the_examples()
    {
        string examples = ProjectFiles.Read("Coordinator.Tests/Documentation/MigrationExamples.cs");
        string[] calls = [.. Call().Matches(ProjectFiles.Read("docs/guides/migrating.md")).Select(match => match.Groups[1].Value)];

        Assert.InRange(calls.Length, 10, 50);
        Assert.All(calls, call => Assert.Contains(call, examples, StringComparison.Ordinal));
    }

    [GeneratedRegex(@"`((?:client|builder)\.[^`]+)`")]
    private static partial Regex Call();

    [GeneratedRegex("`coordctl ([^`]+)`")]
    private static partial Regex Command();

    [GeneratedRegex("\"[^\"]*\"|[^ ]+")]
    private static partial Regex Word();
}
