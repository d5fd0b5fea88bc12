using System.Buffers;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Recovery;
using Coordinator.Replica;

namespace Coordinator.Installation.Operator;

/// <summary>
/// The commands "recover plan" and "recover rebuild". Invariant: stored data is only read. A rebuild makes a snapshot
/// file, of which --restore makes a new cluster.
/// </summary>
/// <param name="output">For people.</param>
internal sealed class RecoverCommand(IReadOnlyList<SiloToRecover> silos, int? selectedGroup, bool isAll, TextWriter output)
{
    /// <param name="path">A file, or with --all a folder with one of each group.</param>
    /// <param name="confirmedId">The cluster id from --yes, or null to prompt for it.</param>
    public Task RebuildAsync(string path, string? confirmedId, CancellationToken stopping) =>
        isAll ? RebuildAllAsync(path, confirmedId, stopping) : RebuildOneAsync(path, confirmedId, stopping);

    private async Task RebuildOneAsync(string file, string? confirmedId, CancellationToken stopping)
    {
        await using NewSnapshotFile target = NewSnapshotFile.Create(file);
        IReadOnlyList<RecoveryPlan> plans = await ConfirmedAsync(confirmedId, stopping);
        await WriteAsync(target.Stream, plans[0], stopping);
        SnapshotFile made = target.Verify();
        target.Keep();
        await SnapshotShowCommand.WriteAsync(output, target.Path, made);
        await output.WriteLineAsync(
            "Start a silo on an empty data folder with --restore and this file. Never start one of the old silos again.");
    }

    /// <summary>A group that has a quorum is rebuilt with the others: they are restored together.</summary>
    private async Task RebuildAllAsync(string folder, string? confirmedId, CancellationToken stopping)
    {
        using NewSnapshotFolder target = NewSnapshotFolder.Create(folder);
        foreach (RecoveryPlan plan in await ConfirmedAsync(confirmedId, stopping))
            await target.AddAsync(plan.Group, stream => WriteAsync(stream, plan, stopping));
        target.Keep();
        await SnapshotShowCommand.RunAsync(target.Path, output);
        await output.WriteLineAsync(
            "Start silos on empty data folders with --restore and this folder. Never start one of the old silos again.");
    }

    private async Task<IReadOnlyList<RecoveryPlan>> ConfirmedAsync(string? confirmedId, CancellationToken stopping)
    {
        IReadOnlyList<RecoveryPlan> plans = await PlanAsync(stopping);
        if (plans.All(plan => plan.HasQuorum))
        {
            throw new StartupException(
                ExitCode.Failed, "Nothing was made: a quorum is here. Start its silos; what is lost can be replaced then.");
        }
        await ConfirmAsync(plans[0], confirmedId, stopping);
        return plans;
    }

    /// <returns>One for each group that was asked for.</returns>
    public async Task<IReadOnlyList<RecoveryPlan>> PlanAsync(CancellationToken stopping)
    {
        List<SurvivingDatabase> databases = [];
        foreach (SiloToRecover silo in silos)
            databases.Add(await silo.ReadAsync(stopping));
        // Databases of two clusters are refused by the first plan.
        int?[] groups = isAll ? [.. Enumerable.Range(0, databases.Max(one => one.Groups)).Select(group => (int?)group)] : [selectedGroup];
        List<RecoveryPlan> plans = [];
        foreach (int? group in groups)
            plans.Add(await PlanAsync(group is { } one ? [.. databases.Select(all => all.OfGroup(one))] : databases, group));
        return plans;
    }

    private async Task<RecoveryPlan> PlanAsync(IReadOnlyList<SurvivingDatabase> databases, int? group)
    {
        try
        {
            var plan = RecoveryPlan.Of(databases);
            await RecoveryReport.WriteAsync(output, plan);
            return plan;
        }
        catch (RecoveryException e)
        {
            throw new StartupException(ExitCode.Failed, group is null ? e.Message : $"Group {group}: {e.Message}", e);
        }
    }

    private async Task ConfirmAsync(RecoveryPlan plan, string? typed, CancellationToken stopping)
    {
        if (typed is null)
        {
            await output.WriteAsync("What is lost will be given up. Type the cluster's id to go on: ");
            typed = await StandardInput.ReadLineAsync(stopping);
        }
        if (!Guid.TryParse(typed, out Guid id) || id != plan.ClusterId)
            throw new StartupException(ExitCode.Failed, $"Nothing was made: \"{typed}\" is not the cluster's id, {plan.ClusterId}.");
    }

    private static async Task WriteAsync(Stream to, RecoveryPlan plan, CancellationToken stopping)
    {
        var bytes = new ArrayBufferWriter<byte>();
        plan.State.WriteSnapshot(bytes);
        foreach (ReadOnlyMemory<byte> piece in SnapshotFile.PiecesOf(SavedState.Of(plan.State, bytes.WrittenMemory)))
            await to.WriteAsync(piece, stopping);
    }
}
