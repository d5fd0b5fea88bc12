namespace Coordinator.Tests.Raft;

public sealed class ReadmeExampleTests
{
    [Fact]
    public void The_example_replicates_its_value_to_every_node() =>
        Assert.All(ReadmeExample.Run(), node => Assert.Equal("blue", node.Map["color"]));

    [Fact]
    public void The_README_contains_the_example_that_is_tested()
    {
        string source = ProjectFiles.Read("Coordinator.Tests/Raft/ReadmeExample.cs");
        int begin = source.IndexOf("// begin of the example\n", StringComparison.Ordinal);
        int end = source.IndexOf("    // end of the example", StringComparison.Ordinal);
        string example = string.Join('\n', source[begin..end].Split('\n').Skip(1)
            .Select(line => line.StartsWith("    ", StringComparison.Ordinal) ? line[4..] : line));

        Assert.Contains($"```csharp\n{example}```", ProjectFiles.Read("engine/Coordinator.Raft/README.md"), StringComparison.Ordinal);
    }
}
