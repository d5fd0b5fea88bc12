using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Storage;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Records which grain class uses the row that Orleans' ADO.NET storage gives to every <see cref="FencedGrain{T}"/>
/// with the same key. Invariant: the first class that writes becomes the owner, and the owner never changes.
/// </summary>
/// <remarks>The owner is stored in a separate row, so that earlier versions can still read the state.</remarks>
internal sealed class SharedRowOwnership(IGrainContext context, IGrainStorage storage)
{
    private const string OwnerRow = "state.owner";

    /// <summary>The feature level that rules out a return to a version that knows only the shared row.</summary>
    private const int SeparateRowsLevel = 16;

    private static readonly TimeSpan ClaimTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The name of this class's row if another class owns the shared one.</summary>
    /// <remarks>The storage would shorten a name that contains a backtick.</remarks>
    public string SeparateRow => $"state/{OwnType.Replace('`', '-')}";

    private string OwnType => context.GrainId.Type.ToString();

    private CoordinatorClient Client => context.ActivationServices.GetRequiredService<IGrainFactory>().GetCoordinator();

    /// <summary>Returns whether a storage identifies a row without the grain's class.</summary>
    public static bool IsNeededFor(IGrainStorage storage)
    {
        for (Type? type = storage.GetType(); type is not null; type = type.BaseType)
        {
            if (type.FullName == "Orleans.Storage.AdoNetGrainStorage")
                return true;
        }
        return false;
    }

    /// <summary>Returns whether this class owns the shared row, or null if no class does.</summary>
    public async Task<bool?> IsOwnerAsync() => (await ReadAsync().ConfigureAwait(true)).State?.Value is { } owner ? owner == OwnType : null;

    /// <summary>Makes this class the owner, unless another class is.</summary>
    /// <returns>Whether this class is the owner.</returns>
    public async Task<bool> TryClaimAsync()
    {
        // With the tables of Orleans' own PostgreSQL script, two concurrent inserts of one row both succeed.
        string name = GrainLockName.Of(GrainId.Create(GrainType.Create("~state"), context.GrainId.Key));
        LockHandle held = await Client.Locks.AcquireAsync(name, new AcquireOptions { Wait = ClaimTimeout }).ConfigureAwait(true);
        await using (held.ConfigureAwait(true))
        {
            GrainState<FencedState<string>> record = await ReadAsync().ConfigureAwait(true);
            if (record.State?.Value is { } owner)
                return owner == OwnType;

            record.State = new() { Value = OwnType };
            await storage.WriteStateAsync(OwnerRow, context.GrainId, record).ConfigureAwait(true);
            return true;
        }
    }

    /// <summary>Checks that beginning with an empty <see cref="SeparateRow"/> loses no state.</summary>
    /// <exception cref="InvalidOperationException">A rename or a downgrade could lose state.</exception>
    public async Task CheckSeparationAsync()
    {
        string owner = (await ReadAsync().ConfigureAwait(true)).State!.Value!;
        string conflict = $"The grain {context.GrainId} cannot use its stored state, because the grain type {owner} stores its state under the same key.";
        if (!context.ActivationServices.GetRequiredService<GrainPropertiesResolver>().TryGetGrainProperties(GrainType.Create(owner), out _))
        {
            throw new InvalidOperationException(
                $"{conflict} If you renamed that class, add [GrainType(\"{owner}\")] to it. If you removed it, delete its rows \"state\" and \"{OwnerRow}\".");
        }

        if ((await Client.Cluster.DescribeAsync().ConfigureAwait(true)).FeatureLevel < SeparateRowsLevel)
            throw new InvalidOperationException($"{conflict} Run coordctl confirm-upgrade, after which each class has its own state.");
    }

    private async Task<GrainState<FencedState<string>>> ReadAsync()
    {
        GrainState<FencedState<string>> record = new(new());
        await storage.ReadStateAsync(OwnerRow, context.GrainId, record).ConfigureAwait(true);
        return record;
    }
}
