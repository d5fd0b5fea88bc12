using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Follows the documented procedures of an operator.</summary>
internal static class OperatorProcedureRunner
{
    public static async Task ReplaceAsync(InjectedFailure failure)
    {
        await failure.Victim.EraseAsync();
        await failure.Victim.RepairAsync();
        await ReplacePeersAsync(failure);
    }

    /// <summary>Gives the replacement a new address. The other servers restart to get its connection string.</summary>
    public static async Task ReplaceAtNewAddressAsync(InjectedFailure failure)
    {
        await failure.Victim.EraseAsync();
        failure.Victim.ChangeAddress();
        await failure.Victim.RepairAsync();
        await AwaitReadyAsync(failure.Victim);
        foreach (TestMachine server in failure.Survivors)
        {
            await server.Server!.StopAsync().WaitAsync(failure.Cluster.Options.HealTimeout);
            server.Server.EnsureRunning();
            await AwaitReadyAsync(server);
        }
        await ReplacePeersAsync(failure);

        Task AwaitReadyAsync(TestMachine server) => Poll.RequireAsync(
            async () => (bool?)(await failure.Cluster.StatusAsync(server))?["ready"] == true, failure.Cluster.Options.HealTimeout, $"{server.Name} is ready");
    }

    /// <summary>Restarts servers one at a time. Clients of standalone servers must notice only a delay.</summary>
    public static async Task RestartAsync(InjectedFailure failure, TestMachine[] servers, string? binaries = null)
    {
        long uncertain = failure.Load?.Ledger.Uncertain ?? 0;
        foreach (TestMachine server in servers)
        {
            await server.Server!.StopAsync().WaitAsync(failure.Cluster.Options.HealTimeout);
            if (binaries is not null)
                failure.Coordinator.Install(server, binaries);
            server.Server.EnsureRunning();
            await failure.Cluster.AwaitHealthyAsync();
        }
        if (!failure.Cluster.Deployment.IsInApplication && failure.Load?.Ledger.Uncertain > uncertain)
            throw new InvalidOperationException($"A write failed during a rolling restart: {failure.Load.Ledger.UncertainWrites[^1]}");
    }

    public static async Task ConfirmUpgradeAsync(InjectedFailure failure)
    {
        int? level = null;
        await Poll.RequireAsync(
            async () => (await failure.Cluster.StatusAsync(failure.Victim))?["upgrade"] is { } upgrade
                && (level = (int?)upgrade["possible"]) > (int?)upgrade["level"],
            failure.Cluster.Options.Limit, "a higher feature level is possible");
        await failure.Coordinator.AdministerAsync(failure.Victim, "/v1/confirm-upgrade", $$"""{"level":{{level}}}""");
    }

    private static async Task ReplacePeersAsync(InjectedFailure failure)
    {
        CoordinatorTestClusterBase cluster = failure.Coordinator;
        foreach (int group in Enumerable.Range(0, cluster.Options.Groups))
        {
            long? lost = null;
            await Poll.RequireAsync(
                async () => (lost = StatusResponseReader.LostPeer(await cluster.StatusAsync(failure.Other), group)) is not null,
                cluster.Options.HealTimeout, "the status reports the lost peer");
            await cluster.AdministerAsync(failure.Other, $"/v1/groups/{group}/peers", $$"""{"replaces":{{lost}},"nonce":"{{Guid.NewGuid()}}"}""");
        }
        await cluster.AwaitHealthyAsync();
    }
}
