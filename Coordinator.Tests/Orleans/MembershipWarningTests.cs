using Coordinator.Grains.Orleans;
using Coordinator.Tests.Client;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the warning about an application's membership settings. No silo is started.</summary>
public sealed class MembershipWarningTests
{
    [Fact]
    public void The_defaults_of_Orleans_cause_one_warning() => Assert.Equal(3111, Assert.Single(WarningsOf(silo => silo.UseLocalhostClustering())));

    [Fact]
    public void The_recommended_settings_cause_no_warning() => Assert.Empty(WarningsOf(silo => silo.UseLocalhostClustering().UseCoordinatorMembership()));

    [Fact]
    public void A_slower_setting_causes_one_warning() => Assert.Equal(3111, Assert.Single(WarningsOf(
        silo => silo.UseLocalhostClustering().UseCoordinatorMembership().Configure<ClusterMembershipOptions>(options => options.EnableIndirectProbes = true))));

    [Fact]
    public void A_call_before_the_clustering_causes_one_warning() =>
        Assert.Equal(3124, Assert.Single(WarningsOf(silo => silo.UseCoordinatorMembership().UseLocalhostClustering())));

    private static int[] WarningsOf(Action<ISiloBuilder> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(configure);
        using IHost host = builder.Build();
        using RecordedLog log = new();
        MembershipSettings.WarnAboutDifferences(host.Services, log);
        return [.. log.Lines.Select(line => line.Id)];
    }
}
