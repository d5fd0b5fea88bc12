using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// The settings of Orleans' membership with which the peers of a dead silo are back within seconds. In one file, because
/// some of them exist in some versions of Orleans only: those are set by name where they are.
/// </summary>
public static class MembershipSettings
{
    private const int MissedProbes = 3;
    private const int Votes = 2;
    private const string ConnectionCheck = "EnableConnectionLivenessCheck";
    private const string ProbeTimeoutMin = "MinProbeTimeout";
    private const string ProbeTimeoutMax = "MaxProbeTimeout";
    private static readonly TimeSpan Probe = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Response = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Refresh = TimeSpan.FromSeconds(5);

    // 35 s: silos of the first release give a sign every 30 s, and one that is not counted is not told of new silos either.
    private const int MissedSignsOfLife = 7;

    /// <summary>How often a silo writes into the membership table that it lives.</summary>
    internal static readonly TimeSpan SignOfLife = TimeSpan.FromSeconds(5);

    /// <summary>After it without a sign of life a silo no longer counts among those whose votes are needed.</summary>
    internal static readonly TimeSpan SilenceMax = MissedSignsOfLife * SignOfLife;

    /// <summary>
    /// A probe a second, three missed ones and two votes for a death, no check of connections that would overrule them, none
    /// by way of a third silo, a sign of life in the membership table and a look into it every 5 s, and answers within 5 s. For
    /// the whole application: its own calls, too, have 5 s from here on. After the call that says where the membership table is:
    /// that is read through <see cref="ObservedMembershipTable"/>, so that no wrong clock takes the silos' votes from them.
    /// </summary>
    public static ISiloBuilder UseCoordinatorMembership(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.Configure<ClusterMembershipOptions>(options =>
        {
            options.ProbeTimeout = Probe;
            // Where Orleans adapts the time to what it measures, three missed probes were over in half of it: a silo that stood
            // still for 2.3 s was declared dead.
            Property(ProbeTimeoutMin)?.SetValue(options, Probe);
            Property(ProbeTimeoutMax)?.SetValue(options, Probe);
            // One that was declared dead, and is not told, finds it there.
            options.TableRefreshTimeout = Refresh;
            // Who has missed so many of these counts no longer among those whose votes are needed. So a silo that is left alone can
            // declare the others dead, and one that starts waits for them no longer than that.
            options.IAmAliveTablePublishTimeout = SignOfLife;
            options.NumMissedTableIAmAliveLimit = MissedSignsOfLife;
            options.NumMissedProbesLimit = MissedProbes;
            options.NumVotesForDeathDeclaration = Votes;
            Property(ConnectionCheck)?.SetValue(options, false);
            // Of a silo that stands still, the third silo tells in up to 10.4 only when the one that asked it waits no longer,
            // and that counts for nothing: it took half a minute, by chance. Two votes are two silos' own probes now.
            options.EnableIndirectProbes = false;
        });
        builder.Services.Configure<SiloMessagingOptions>(options => options.ResponseTimeout = Response);
        Observe(builder.Services);
        return builder;
    }

    private static void Observe(IServiceCollection services)
    {
        // Orleans takes the last one.
        if (services.LastOrDefault(one => one.ServiceType == typeof(IMembershipTable)) is not { } known)
            return;
        services.TryAddSingleton(_ => new SiloSigns(TimeProvider.System));
        services.AddSingleton<IMembershipTable>(provider =>
        {
            var table = (IMembershipTable)(known.ImplementationInstance ?? known.ImplementationFactory?.Invoke(provider)
                ?? ActivatorUtilities.CreateInstance(provider, known.ImplementationType!));
            ILocalSiloDetails own = provider.GetRequiredService<ILocalSiloDetails>();
            // The membership service depends on this table, so it is resolved at the first read.
            Lazy<IClusterMembershipService> membership = new(provider.GetRequiredService<IClusterMembershipService>);
            MembershipRollback rollback = new(table, own, () => membership.Value.CurrentSnapshot, OrleansLog.For<MembershipRollback>(provider));
            return new ObservedMembershipTable(
                table, rollback, provider.GetRequiredService<SiloSigns>(), own,
                provider.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value.NumVotesForDeathDeclaration);
        });
    }

    internal static void WarnOfOthers(IServiceProvider services, ILogger log)
    {
        ClusterMembershipOptions membership = services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value;
        TimeSpan response = services.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.ResponseTimeout;
        Compare(log, nameof(membership.ProbeTimeout), membership.ProbeTimeout, Probe);
        if (Property(ProbeTimeoutMax)?.GetValue(membership) is TimeSpan longest)
            Compare(log, ProbeTimeoutMax, longest, Probe);
        Compare(log, nameof(membership.NumMissedProbesLimit), membership.NumMissedProbesLimit, MissedProbes);
        Compare(log, nameof(membership.NumVotesForDeathDeclaration), membership.NumVotesForDeathDeclaration, Votes);
        Compare(log, nameof(membership.IAmAliveTablePublishTimeout), membership.IAmAliveTablePublishTimeout, SignOfLife);
        Compare(log, nameof(membership.NumMissedTableIAmAliveLimit), membership.NumMissedTableIAmAliveLimit, MissedSignsOfLife);
        Compare(log, nameof(SiloMessagingOptions.ResponseTimeout), response, Response);
        if (membership.EnableIndirectProbes)
            OrleansLog.MembershipDiffers(log, nameof(membership.EnableIndirectProbes), true, false);
        if (Property(ConnectionCheck)?.GetValue(membership) is true)
            OrleansLog.MembershipDiffers(log, ConnectionCheck, true, false);
        if (services.GetService<IMembershipTable>() is not (null or ObservedMembershipTable))
            OrleansLog.MembershipNotObserved(log);
    }

    private static PropertyInfo? Property(string name) => typeof(ClusterMembershipOptions).GetProperty(name);

    /// <summary>Quicker is no worse.</summary>
    private static void Compare<T>(ILogger log, string setting, T value, T recommended)
        where T : IComparable<T>
    {
        if (value.CompareTo(recommended) > 0)
            OrleansLog.MembershipDiffers(log, setting, value, recommended);
    }
}
