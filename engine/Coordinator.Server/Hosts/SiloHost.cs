using System.Net.Sockets;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Grains.Storage;
using Coordinator.Installation;
using Coordinator.Replica.State;
using Coordinator.Silo.Http;
using Coordinator.Silo.Wire;
using Npgsql;

namespace Coordinator.Silo.Hosts;

/// <summary>The peers of this process, and how it serves its clients. After it is disposed of, no peer writes.</summary>
internal abstract class SiloHost : IAsyncDisposable
{
    private static readonly TimeSpan QueryPatience = TimeSpan.FromSeconds(5);

    /// <summary>Whether a linearizable request would be served now.</summary>
    public abstract bool IsReady { get; }

    /// <summary>One gateway for each group, in the order of their numbers.</summary>
    protected abstract IReadOnlyList<GroupGateway> Gateways { get; }

    /// <summary>What native clients are told first; null: they are not served before the cluster is known.</summary>
    protected abstract Welcome? Welcome { get; }

    /// <summary>Whether native clients are served.</summary>
    internal bool IsFounded => Welcome is not null;

    /// <summary>Known when it is ready.</summary>
    internal Guid ClusterId => Guid.Parse(Welcome!.ClusterId);

    /// <summary>In the order of their numbers.</summary>
    internal IReadOnlyList<GroupGateway> Groups => Gateways;

    /// <summary>What the last check of this silo's databases has found; null: there was none.</summary>
    public DatabaseHealth? DatabaseHealth => Gateways.Count == 0 ? null : Gateways[0].Database?.Invoke();

    /// <summary>Of the groups that this silo leads.</summary>
    public IEnumerable<(int Group, long Bytes)> ConfigurationSizes() =>
        Gateways.Select(group => (group.Group, Leader: group.Leader())).Where(one => one.Leader is not null)
            .Select(one => (one.Group, one.Leader!.Status.ConfigurationBytes));

    /// <summary>Of the groups that this silo leads, and has looked into.</summary>
    public IEnumerable<(int Group, LongWaits Waits)> FindLongWaits() =>
        Gateways.Select(group => (group.Group, Waits: group.LongWaits())).Where(one => one.Waits is not null).Select(one => (one.Group, one.Waits!.Value));

    /// <summary>Tells the other silos, if there are any, what people want to know of this one.</summary>
    /// <param name="report">Not changed by anyone any more.</param>
    public virtual void Tell(SiloReport report)
    {
    }

    /// <summary>Since the cluster was restored, some group grants nothing until then; null: all do, as far as known here.</summary>
    public DateTimeOffset? HeldBackUntil => Gateways.Max(group => group.GetStatus().HeldBackUntil);

    /// <summary>A silo that encrypts secret values with another key than these; null: none does.</summary>
    public string? FindOtherSecretKey(IReadOnlyList<uint> known) => Gateways.Count == 0 ? null
        : Gateways[0].SecretKeys().Where(other => !known.Contains(other.Key)).Select(other => other.Silo).FirstOrDefault();

    /// <summary>Whether somebody may administer who has shown nothing but that he is let in; null: that can't be told now.</summary>
    public async Task<bool?> MayAllAdministerAsync(CancellationToken stopping)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        patience.CancelAfter(QueryPatience);
        Query query = new()
        {
            Serializable = true,
            CheckAccess = new CheckAccess { Permission = Permission.Administer },
            Identity = new Identity { Admitted = true },
        };
        try
        {
            return (await Gateways[0].QueryAsync(query, patience.Token)).Error switch
            {
                ErrorCode.Ok => true,
                ErrorCode.Unauthenticated or ErrorCode.PermissionDenied => false,
                _ => null,
            };
        }
        catch (OperationCanceledException) when (!stopping.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>By how much the wall clock of the silo that differs most is ahead; null: no other one is heard.</summary>
    public virtual TimeSpan? ClockOffset => null;

    /// <summary>Ends only when the silo cannot go on, with the <see cref="StartupException"/> that says why.</summary>
    public virtual Task Failed { get; } = new TaskCompletionSource().Task;

    /// <summary>Replaces the keys that encrypt secret values.</summary>
    public virtual void RenewSecretKeys(IReadOnlyList<ReadOnlyMemory<byte>> keys)
    {
    }

    /// <summary>Puts the interfaces to the groups into the pipeline, as far as they can be served now.</summary>
    public void Configure(IApplicationBuilder pipeline)
    {
        pipeline.UseCoordinatorGuards();
        pipeline.UseCoordinatorAuthentication(Gateways);
        MapInterfaces(pipeline);
    }

    /// <summary>The same for whom an application has let in: who somebody is it has found out itself.</summary>
    public void ConfigureBehindApplication(IApplicationBuilder pipeline)
    {
        pipeline.UseCoordinatorGuards();
        MapInterfaces(pipeline);
    }

    public abstract ValueTask DisposeAsync();

    private void MapInterfaces(IApplicationBuilder pipeline)
    {
        if (Welcome is { } welcome)
            pipeline.MapCoordinatorWire(Gateways, welcome);
        pipeline.MapCoordinatorHttp(Gateways);
    }

    /// <summary>What to tell the person who started the silo; null: the exception is a fault of the program.</summary>
    internal static StartupException? ToStartupException(Exception e, string connectionString)
    {
        switch (e)
        {
            case StartupException known:
                return known;
            case GroupStartException or CorruptRowException:
                return new StartupException(ExitCode.GroupNotStarted, e.Message, e);
            case DatabaseRefusedException:
                return new StartupException(ExitCode.NoPostgres, e.Message, e);
            case NpgsqlException or TimeoutException or SocketException:
                NpgsqlConnectionStringBuilder parts = new(connectionString);
                return new StartupException(
                    ExitCode.NoPostgres,
                    $"The PostgreSQL server at {parts.Host}:{parts.Port}, database {parts.Database}, cannot be used: "
                    + $"{e.Message} Start it, or correct ConnectionStrings__Coordinator.",
                    e);
            default:
                return null;
        }
    }
}
