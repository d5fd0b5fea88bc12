using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Running;

namespace Coordinator.Tests.Simulation;

public sealed class CommandLineTests
{
    [Theory]
    [InlineData("--seeds")]
    [InlineData("--seeds", "many")]
    [InlineData("--seed", "-1")]
    [InlineData("--no-such-option", "1")]
    [InlineData("--faults", "3,x")]
    [InlineData("--clients", "")]
    [InlineData("--until", "2.5")]
    public void Invalid_arguments_are_reported_together_with_the_usage(params string[] args)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        Assert.Equal(2, CommandLine.Run(args, output, errors));
        Assert.Contains(args[0], errors.ToString(), StringComparison.Ordinal);
        Assert.Contains("--seed S", errors.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void A_run_of_several_seeds_prints_a_summary()
    {
        using var output = new StringWriter();
        Assert.Equal(0, CommandLine.Run(["--seeds", "2", "--from", "5"], output, TextWriter.Null));
        Assert.Contains("2 seeds passed", output.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(4, 0, "Linearizable: 1 keys")]
    [InlineData(3, 1, "running at the end of the prefix and cannot be placed")]
    public void The_check_option_reports_whether_a_history_file_is_linearizable(long secondToken, int exitCode, string said)
    {
        string path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, $$$"""
                {"history":"lock","version":1}
                {"id":0,"atUs":10,"client":1,"invoke":{"op":"acquire","name":"l","session":1}}
                {"id":0,"atUs":20,"return":{"outcome":"granted","token":3}}
                {"id":1,"atUs":30,"client":1,"invoke":{"op":"release","name":"l","session":1,"token":3}}
                {"id":1,"atUs":40,"return":{"outcome":"released"}}
                {"id":2,"atUs":50,"client":2,"invoke":{"op":"acquire","name":"l","session":2}}
                {"id":2,"atUs":60,"return":{"outcome":"granted","token":{{{secondToken}}}}}
                """);
            using var output = new StringWriter();
            using var errors = new StringWriter();
            Assert.Equal(exitCode, CommandLine.Run(["--check", path, "--model", "lock"], output, errors));
            Assert.Contains(said, output.ToString(), StringComparison.Ordinal);
            Assert.Equal(2, CommandLine.Run(["--check", path, "--model", "config"], output, errors));
            Assert.Contains("not \"config\"", errors.ToString(), StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [Fact]
    public void A_missing_history_file_is_reported_as_a_usage_error()
    {
        using var errors = new StringWriter();
        Assert.Equal(2, CommandLine.Run(["--check", "no such file"], TextWriter.Null, errors));
        Assert.Contains("no such file", errors.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void An_unknown_bug_name_is_rejected()
    {
        using var errors = new StringWriter();
        Assert.Equal(2, CommandLine.Run(["--seed", "1", "--only", "no such bug"], TextWriter.Null, errors));
        Assert.Contains("no such bug", errors.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void A_run_includes_only_the_faults_and_clients_that_the_options_select()
    {
        using var output = new StringWriter();
        Assert.Equal(0, CommandLine.Run(["--seed", "1", "--faults", "2", "--clients", "1", "--calm", "--trace"], output, TextWriter.Null));
        Assert.Contains(" fault 2: ", output.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain(" fault 1: ", output.ToString(), StringComparison.Ordinal);
        Assert.Contains(" 1 clients", output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_failing_run_prints_how_to_replay_it_and_how_to_shrink_it()
    {
        const string Bug = "a write is acknowledged before it is durable";
        ulong seed = PlantedBugBuild.With(PlantedBugCatalog.Named(Bug)).Hunt(50).Seed!.Value;
        using var output = new StringWriter();
        Assert.Equal(1, CommandLine.Run(["--seed", $"{seed}", "--only", Bug], output, TextWriter.Null));
        Assert.Contains($"-- --seed {seed} --only \"{Bug}\" --trace", output.ToString(), StringComparison.Ordinal);
        Assert.Contains($"-- --shrink {seed} --only \"{Bug}\"", output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void A_trace_prints_one_line_per_event()
    {
        using var output = new StringWriter();
        Assert.Equal(0, CommandLine.Run(["--seed", "5", "--trace"], output, TextWriter.Null));
        Assert.Contains("landed", output.ToString(), StringComparison.Ordinal);
    }
}
