using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Client.Settings;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// The configuration source for Coordinator settings. It creates the provider, whose client is configured from the
/// configuration sources that were added earlier.
/// </summary>
internal sealed class CoordinatorConfigurationSource(string prefix, CoordinatorConfigurationOptions options) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder)
    {
        CoordinatorClientOptions client = new();
        // If the application hosts its own cluster, use that cluster. A custom ClientSection overrides this and selects
        // the cluster that is configured in that section.
        InApplicationClusterAccessor? own = options.ClientSection == CoordinatorConfigurationOptions.DefaultClientSection
            ? InApplicationClusterAccessor.Of(builder)
            : null;
        IReadOnlyList<string> problems = own is null ? ReadSection(builder, client) : [];
        if (own is not null && builder is IConfiguration ofOwn)
            client.Labels = ofOwn.GetSection(options.ClientSection)[nameof(CoordinatorClientOptions.Labels)];
        if (problems.Count > 0)
            throw new InvalidOperationException(string.Join('\n', problems));
        options.ConfigureClient?.Invoke(client);
        if (ClientTestOverride.Find((builder as IConfiguration)?[ClientTestOverride.Setting]) is { } connectTestCluster)
        {
            connectTestCluster(client);
            own = null;
        }
        else if (own is not null)
        {
            own.Check();
            InApplicationClusterAccessor.Connect(client, own.Open);
        }
        IDisposable? transport = options.ClientSection == CoordinatorConfigurationOptions.DefaultClientSection
            ? DefaultSettingsTransport.TryConnect(builder, client)
            : null;
        return new CoordinatorConfigurationProvider(prefix, options, client, StartupWaitBudget.Of(builder), own) { Transport = transport };
    }

    private IReadOnlyList<string> ReadSection(IConfigurationBuilder builder, CoordinatorClientOptions client)
    {
        // The builder of a .NET host (ConfigurationManager) is also an IConfiguration, so the earlier sources can be
        // read from it directly.
        if (builder is IConfiguration present)
            return OptionsBinder.BindClient(present.GetSection(options.ClientSection), client, present as IConfigurationRoot);
        ConfigurationBuilder earlier = new();
        foreach ((string name, object value) in builder.Properties)
            earlier.Properties[name] = value;
        List<(StreamConfigurationSource Source, byte[] Content)> streams = [];
        foreach (IConfigurationSource source in builder.Sources.TakeWhile(source => source != this))
        {
            // Skip other Coordinator sources. They do not configure the connection and would be loaded twice.
            if (source is CoordinatorConfigurationSource)
                continue;
            if (source is StreamConfigurationSource { Stream: not null } once)
                streams.Add((once, Buffer(once)));
            // Wrap a chained configuration in a new source that does not own it. Otherwise, disposing the temporary
            // configuration below would also dispose the chained configuration, which the application still uses.
            earlier.Add(source is ChainedConfigurationSource { Configuration: { } chained }
                ? new ChainedConfigurationSource { Configuration = chained }
                : source);
        }
        try
        {
            using ConfigurationRoot before = (ConfigurationRoot)earlier.Build();
            return OptionsBinder.BindClient(before.GetSection(options.ClientSection), client, before);
        }
        finally
        {
            // Reset the consumed streams, because the application's configuration still has to read them.
            foreach ((StreamConfigurationSource source, byte[] content) in streams)
                source.Stream = new MemoryStream(content);
        }
    }

    private static byte[] Buffer(StreamConfigurationSource source)
    {
        using MemoryStream copy = new();
        source.Stream!.CopyTo(copy);
        source.Stream = new MemoryStream(copy.ToArray());
        return copy.ToArray();
    }
}
