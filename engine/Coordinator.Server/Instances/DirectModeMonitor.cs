using System.Net;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Server.Orleans;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>
/// Runs alongside a silo that uses direct connections. It detects that the instances have switched to communication
/// through the database, and that another instance is unreachable.
/// </summary>
/// <remarks>
/// The database is polled only while the silo is not ready. A ready silo learns of a switch from its
/// <see cref="InstanceHeartbeat"/>, or stops being ready when the new primary instance takes over the peer.
/// </remarks>
/// <param name="unreachable">Receives an instance that is running but has stayed unreachable.</param>
internal sealed class DirectModeMonitor(NpgsqlDataSource tables, InstanceKeys keys, Func<bool> isReady, Action<IPEndPoint> unreachable)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _switched = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the instances have switched to communication through the database.</summary>
    public Task Switched => _switched.Task;

    public void ReportSwitch() => _switched.TrySetResult();

    /// <summary>Runs until the instances have switched, and then cancels <paramref name="ending"/>.</summary>
    /// <param name="ending">The source that stops the silo. The monitor also stops when it is canceled.</param>
    public async Task RunAsync(CancellationTokenSource ending)
    {
        Task probing = Task.CompletedTask;
        InstanceReach? reach = null;
        while (await Task.WhenAny(Switched, Polling.DelayAsync(PollInterval, TimeProvider.System, ending.Token)) != Switched
            && !ending.IsCancellationRequested)
        {
            if (isReady())
            {
                reach = null;
                continue;
            }
            reach ??= new InstanceReach(keys.IsRespondingAsync, TimeProvider.System);
            await IgnoreOutageAsync(ReadModeAsync(ending.Token));
            if (probing.IsCompleted)
                probing = IgnoreOutageAsync(ProbeAsync(reach, ending.Token));
        }
        await ending.CancelAsync();
        await probing;
    }

    private static async Task IgnoreOutageAsync(Task command)
    {
        try
        {
            await command;
        }
        catch (Exception e) when (DatabaseConnections.IsFault(e) || e is OperationCanceledException or InvalidOperationException)
        {
            // The instance logs each outage once elsewhere. Npgsql throws InvalidOperationException for a connection
            // that broke between two commands.
        }
    }

    private async Task ReadModeAsync(CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = await tables.OpenConnectionAsync(cancellationToken);
        if (await PrimaryInstance.ReadAsync(connection, cancellationToken) is not null)
            ReportSwitch();
    }

    private async Task ProbeAsync(InstanceReach reach, CancellationToken cancellationToken)
    {
        // Return the only connection before the probes, which need it to verify certificates.
        List<ListedInstance> listed;
        await using (NpgsqlConnection connection = await tables.OpenConnectionAsync(cancellationToken))
            listed = await InstanceReach.ReadAsync(connection, cancellationToken);
        // An instance needs only the primary, if there is one.
        if (listed.Find(one => one.IsPrimary) is { } primary)
            listed = [primary];
        if (await reach.CallAsync(listed, cancellationToken) is { } endpoint && !isReady())
            unreachable(endpoint);
    }
}
