using System.Runtime.CompilerServices;
using Coordinator.Client.Configuration.Parsing;
using Coordinator.Configuration.Provider;
using Coordinator.Configuration.Provider.Rollouts;
using Coordinator.Settings.Values;
using Microsoft.Extensions.Configuration.Memory;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>Tests the parts of the configuration provider that need no cluster.</summary>
public sealed class ProviderPartsTests
{
    [Fact]
    public async Task A_host_does_not_keep_a_disposed_provider_that_existed_when_it_was_built()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        (IHost host, WeakReference provider) = BuildWhileObserved(builder);

        using (host)
        {
            // Another test's host can be calling the observer right now.
            await UntilAsync(() => !IsAliveAfterCollection(provider), "the provider is collected");
            GC.KeepAlive(builder);
        }
    }

    [Fact]
    public void Child_keys_include_values_set_in_code_and_omit_replaced_sections()
    {
        MergedSettings settings = new();
        settings.Take(new KeySettings(
            new ParsedConfigEntry("", [new("Flag:EnabledFor:0:Name", "Percentage"), new("List:10", "b"), new("list:9", "a")], [], IsDocument: true)));
        settings.Take(new KeySettings(new ParsedConfigEntry("Flag", [new("Flag", "true")], ["Flag:EnabledFor"], IsDocument: false)));
        settings.Set("Code", "1");
        ScopedSettingsView view = new(() => settings);

        Assert.Equal(["Code", "Earlier", "Flag", "List"], view.ChildKeys(["Earlier"], null));
        Assert.Equal(["9", "10"], view.ChildKeys([], "LIST"));
        Assert.Empty(view.ChildKeys([], "Flag"));
    }

    [Fact]
    public async Task A_report_that_fails_unexpectedly_is_logged_once()
    {
        using Client.RecordedLog log = new();
        await using Coordinator.Client.CoordinatorClient unused = new(new Coordinator.Client.CoordinatorClientOptions());
        SettingsUsageReporter reporter = new(
            unused.Configuration, () => throw new InvalidOperationException("The report cannot be created."),
            new ReportFailureLog(log.CreateLogger("test"), "app/", () => []));

        await reporter.ReportNowAsync(InProcessGroupFixture.WaitTimeout);
        await reporter.ReportNowAsync(InProcessGroupFixture.WaitTimeout);

        Assert.Equal(4345, Assert.Single(log.Lines).Id);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static (IHost Host, WeakReference Provider) BuildWhileObserved(HostApplicationBuilder builder)
    {
        MemoryConfigurationProvider provider = new(new());
        using HostBuildObserver observer = new(provider, _ => { }, _ => { }, _ => { });
        return (builder.Build(), new WeakReference(provider));
    }

    private static bool IsAliveAfterCollection(WeakReference reference)
    {
        GC.Collect();
        return reference.IsAlive;
    }
}
