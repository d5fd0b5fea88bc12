using Coordinator.Configuration;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Integrations.Configuration;

namespace Coordinator.Tests.Control;

/// <summary>Tests the coordctl commands for settings rollouts.</summary>
[Trait("Category", "Long")]
public sealed class RolloutCommandsTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("coordctl-").FullName;

    private CoordctlRunner Program => new(group.Address);

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    [Trait("Category", "Extended")]
    public async Task A_settings_rollout_can_be_started_published_and_dropped()
    {
        await group.Client.Configuration.PutAsync("shell/Shop/Items", "5");
        await using ShopApplication canary = await ShopApplication.StartAsync("shell", group.Address, "canary", max: 10);

        CoordctlResult rejected = await RunAsync("config", "rollout", "shell/", "--file", FileOf("11"));
        Assert.Equal((1, ""), (rejected.Code, rejected.Output));
        Assert.Contains($"{canary.Name}: ShopOptions: At most 10 items.", rejected.Error, StringComparison.Ordinal);

        CoordctlResult released = await RunAsync("config", "rollout", "shell/", "--file", FileOf("6"), "--canary", "canary");
        Assert.StartsWith("1 setting was changed for instances with the label canary (rollout ", released.Output, StringComparison.Ordinal);
        Assert.EndsWith($"Checked by 1 instance ({canary.Name}).\n", released.Output, StringComparison.Ordinal);
        Assert.Equal("5", (await group.Client.Configuration.GetAsync("shell/Shop/Items"))!.GetString());
        Assert.Contains("for canary", (await RunAsync("config", "rollouts")).Output, StringComparison.Ordinal);

        Assert.StartsWith("1 setting was changed for all instances", (await RunAsync("config", "publish", "shell/")).Output, StringComparison.Ordinal);
        Assert.Equal("6", (await group.Client.Configuration.GetAsync("shell/Shop/Items"))!.GetString());
        Assert.Equal("Nothing was changed. The settings already have these values.\n",
            (await RunAsync("config", "rollout", "shell/", "--file", FileOf("6"))).Output);
        // After a leader change, the new leader learns about an application instance only from its next report.
        await UntilAsync(async () => (await RunAsync("config", "instances", "shell/")).Output.Contains("canary", StringComparison.Ordinal));

        // The drop command fails if the given ID is not the ID of the current rollout. This check prevents a script
        // from dropping an unrelated rollout when the script's own rollout changed nothing.
        Assert.Equal(1, (await RunAsync("config", "drop", "shell/", "--id", "0123456789ab")).Code);
        string id = (await group.Client.Configuration.FindRolloutAsync("shell/"))!.Id;
        Assert.EndsWith("It had been published to all instances. Reverted:\n  shell/Shop/Items\n",
            (await RunAsync("config", "drop", "shell/", "--id", id)).Output, StringComparison.Ordinal);
        Assert.Equal("5", (await group.Client.Configuration.GetAsync("shell/Shop/Items"))!.GetString());
        Assert.StartsWith("Nothing was changed", (await RunAsync("config", "drop", "shell/")).Output, StringComparison.Ordinal);

        CoordctlResult mistyped = await RunAsync("config", "rollout", "shell/", "--file", FileOf("7"), "--canary", "canry");
        Assert.Equal((0, ""), (mistyped.Code, released.Error));
        Assert.Contains("has the label canry, so the rollout has no effect until one starts. Labels in use: canary.", mistyped.Error, StringComparison.Ordinal);
        Assert.Equal(1, await Program.RunHereAsync("config", "drop", "none/"));
    }

    /// <summary>Runs coordctl with a timeout that is long enough for a busy machine.</summary>
    private Task<CoordctlResult> RunAsync(params string[] words) => Program.RunAsync([.. words, "--timeout", "60s"]);

    private string FileOf(string items)
    {
        string path = Path.Combine(_folder, "new.json");
        File.WriteAllText(path, $$"""{ "Shop": { "Items": {{items}} } }""");
        return path;
    }
}
