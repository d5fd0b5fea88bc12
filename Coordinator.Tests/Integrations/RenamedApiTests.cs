using System.ComponentModel;
using System.Reflection;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Client.Settings;
using Coordinator.Configuration;
using Coordinator.Grains.Orleans;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Testing;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Tests.Integrations;

/// <summary>Tests that the earlier names of renamed public members keep working, also as configuration keys.</summary>
public sealed class RenamedApiTests
{
    public static TheoryData<Type, string, string, string, string> Options => new()
    {
        { typeof(CoordinatorClientOptions), "OpenRequestsMax", "MaxOpenRequests", "5", "7" },
        { typeof(CoordinatorClientOptions), "RefusesDeadlocks", "RejectDeadlocks", "True", "False" },
        { typeof(AcquireOptions), "RefusesDeadlock", "RejectDeadlock", "True", "False" },
        { typeof(LeaderServiceOptions), "RetryDelayMax", "MaxRetryDelay", "00:00:05", "00:00:07" },
        { typeof(CoordinatorConfigurationOptions), "CopyFile", "CacheFile", "a.json", "b.json" },
        { typeof(ImportOptions), "IsTrial", "DryRun", "True", "False" },
        { typeof(ImportOptions), "DeletesOthers", "DeleteOmittedKeys", "True", "False" },
        { typeof(ReleaseOptions), "DeletesOthers", "DeleteOmittedKeys", "True", "False" },
        { typeof(ReleaseOptions), "WithoutCheck", "SkipValidation", "True", "False" },
        { typeof(OrleansGroupOptions), "LookInterval", "PollInterval", "00:00:05", "00:00:07" },
        { typeof(OrleansGroupOptions), "WitnessFolder", "DurabilityMarkerFolder", "a", "b" },
        { typeof(TestClusterOptions), "MovesByItselfFor", "MaxAutoAdvance", "00:00:05", "00:00:07" },
        { typeof(TestClusterOptions), "StandstillTimeout", "InactivityTimeout", "00:00:05", "00:00:07" },
    };

    [Theory]
    [MemberData(nameof(Options))]
    public void Either_name_binds_both_properties_and_the_current_name_takes_precedence(Type type, string earlier, string current, string one, string other)
    {
        Assert.Equal([one, one], Bind((earlier, one)));
        Assert.Equal([one, one], Bind((current, one)));
        Assert.Equal([other, other], Bind((earlier, one), (current, other)));
        Assert.Equal([one, one], Bind((current, one), (earlier, other)));
        Assert.Equal(EditorBrowsableState.Never, type.GetProperty(earlier)!.GetCustomAttribute<EditorBrowsableAttribute>()!.State);

        string[] Bind(params (string Key, string Value)[] settings)
        {
            object options = Activator.CreateInstance(type)!;
            Section(settings).GetSection("Coordinator").Bind(options);
            return [$"{type.GetProperty(earlier)!.GetValue(options)}", $"{type.GetProperty(current)!.GetValue(options)}"];
        }
    }

    [Theory]
    [InlineData("OpenRequestsMax=5 RefusesDeadlocks=true")]
    [InlineData("MaxOpenRequests=5 RejectDeadlocks=true")]
    [InlineData("MaxOpenRequests=5 OpenRequestsMax=3 RejectDeadlocks=true RefusesDeadlocks=false")]
    public void The_client_section_accepts_both_names_with_and_without_in_application_hosting(string settings)
    {
        IConfigurationRoot configuration = Section([.. settings.Split(' ').Select(setting => (setting.Split('=')[0], setting.Split('=')[1]))]);
        CoordinatorClientOptions remote = new(), hosted = new();
        CoordinatorSectionBinder section = new(configuration);

        Assert.Empty(OptionsBinder.BindClient(configuration.GetSection("Coordinator"), remote, configuration));
        section.BindClient(hosted);
        section.Reader.CheckForUnknownKeys();

        Assert.Empty(section.Reader.Problems);
        Assert.All([remote, hosted], options => Assert.Equal((5, true), (options.MaxOpenRequests, options.RejectDeadlocks)));
    }

    [Fact]
    public void The_error_for_an_unknown_key_lists_only_current_names()
    {
        IConfigurationSection section = Section(("RetryDelayMax", "5s"), ("Misspelled", "1")).GetSection("Coordinator");
        LeaderServiceOptions options = new();

        string problem = Assert.Single(OptionsBinder.Bind(section, options));

        Assert.Equal(TimeSpan.FromSeconds(5), options.MaxRetryDelay);
        Assert.Contains("MaxRetryDelay", problem, StringComparison.Ordinal);
        Assert.DoesNotContain("RetryDelayMax", problem, StringComparison.Ordinal);
    }

    [Fact]
    public void An_override_of_the_earlier_name_sets_the_fence_timeout()
    {
        Assert.Equal(TimeSpan.FromSeconds(3), TimeoutOf<ShortTimeoutGrain>());
        Assert.Equal(TimeSpan.FromSeconds(4), TimeoutOf<ShortTimeoutStateGrain>());

        // The constructor of a grain with state requires a silo.
        static object? TimeoutOf<T>() =>
            typeof(T).GetProperty("FenceTimeout", BindingFlags.NonPublic | BindingFlags.Instance)!.GetValue(RuntimeHelpers.GetUninitializedObject(typeof(T)));
    }

    [Fact]
    public async Task The_earlier_rollout_methods_return_the_same_results()
    {
        await using TestCluster cluster = new();
        CoordinatorConfiguration configuration = cluster.CreateClient().Configuration;
        ReleaseOptions options = new() { WithoutCheck = true };

        ReleasePreview preview = await configuration.PreviewReleaseAsync("app/", [new Setting("Size", "1")], options);
        SettingsRelease rollout = await configuration.ReleaseAsync("app/", [new Setting("Size", "1")], options: options);

        Assert.Single(preview.Plan.Changes);
        Assert.Equal(rollout.Id, (await configuration.FindReleaseAsync("app/"))!.Id);
        Assert.Equal(rollout.Id, Assert.Single(await configuration.ListReleasesAsync()).Id);
    }

    [Fact]
    public async Task The_earlier_fault_methods_inject_their_faults()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        LockHandle held = await client.Locks.AcquireAsync("a");

        cluster.CutOff(client);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(11));

        Assert.False(held.IsHeld);
        Assert.Throws<ArgumentOutOfRangeException>(() => cluster.LoseAnswers(-1));
    }

    private static IConfigurationRoot Section(params (string Key, string Value)[] settings) => new ConfigurationBuilder()
        .AddInMemoryCollection(settings.Select(setting => KeyValuePair.Create($"Coordinator:{setting.Key}", (string?)setting.Value))).Build();

    private sealed class ShortTimeoutGrain : FencedGrain
    {
        protected override TimeSpan FencePatience => TimeSpan.FromSeconds(3);
    }

    private sealed class ShortTimeoutStateGrain : FencedGrain<long>
    {
        protected override TimeSpan FencePatience => TimeSpan.FromSeconds(4);
    }
}
