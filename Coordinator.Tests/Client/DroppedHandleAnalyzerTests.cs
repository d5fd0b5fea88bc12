using Coordinator.Client.Analyzers;

namespace Coordinator.Tests.Client;

/// <summary>Tests the analyzer that warns when code drops a handle without disposing it.</summary>
public sealed class DroppedHandleAnalyzerTests
{
    [Theory]
    [InlineData("await client.Locks.AcquireAsync(\"a\");")]
    [InlineData("client.Locks.AcquireAsync(\"a\");")]
    [InlineData("_ = await client.Semaphores.AcquireAsync(\"a\", 3).ConfigureAwait(false);")]
    [InlineData("client.Elections.CampaignAsync(\"a\", \"b\").GetAwaiter().GetResult();")]
    [InlineData("await client.Leases.AcquireAsync(\"a\", \"b\", TimeSpan.FromMinutes(1));")]
    [InlineData("await client.Sessions.CreateAsync();")]
    [InlineData("var held = await client.Locks.AcquireAsync(\"a\"); Console.WriteLine(held.FencingToken);")]
    [InlineData("var held = await client.Locks.TryAcquireAsync(\"a\"); if (held is null) return; held.ThrowIfLost();")]
    public async Task A_handle_that_is_never_disposed_causes_a_warning(string code) => Assert.Equal(["COORD001"], await WarningsAsync(code));

    [Theory]
    [InlineData("await using var held = await client.Locks.AcquireAsync(\"a\");")]
    [InlineData("await using (await client.Locks.AcquireAsync(\"a\")) { }")]
    [InlineData("await using (var held = await client.Locks.AcquireAsync(\"a\")) { }")]
    [InlineData("var held = await client.Locks.AcquireAsync(\"a\"); try { } finally { await held.ReleaseAsync(); }")]
    [InlineData("var held = await client.Locks.TryAcquireAsync(\"a\"); held?.Dispose();")]
    [InlineData("var held = await client.Locks.AcquireAsync(\"a\"); Console.WriteLine(held);")]
    [InlineData("Task<LockHandle> acquiring = client.Locks.AcquireAsync(\"a\"); await (await acquiring).ReleaseAsync();")]
    [InlineData("await (await client.Locks.AcquireAsync(\"a\")).DisposeAsync();")]
    [InlineData("await client.Leases.AcquireAsync(\"a\", \"b\", TimeSpan.FromMinutes(1), renews: false);")]
    [InlineData("await client.Locks.DescribeAsync(\"a\");")]
    public async Task A_handle_that_is_disposed_or_passed_to_other_code_causes_no_warning(string code) => Assert.Empty(await WarningsAsync(code));

    [Fact]
    public async Task Calling_WaitAsync_on_the_task_of_an_acquire_call_causes_warning_COORD002() => Assert.Equal(
        ["COORD002"], await WarningsAsync("await using var held = await client.Locks.AcquireAsync(\"a\").WaitAsync(TimeSpan.FromSeconds(1));"));

    private static async Task<string[]> WarningsAsync(string code)
    {
        string program = $$"""
            using System; using System.Threading.Tasks; using Coordinator.Client;
            internal static class Program { internal static async Task RunAsync(CoordinatorClient client) { await Task.Yield(); {{code}} } }
            """;
        return await AnalyzerRunner.WarningsAsync(new DroppedHandleAnalyzer(), "user", program);
    }
}
