using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Client.Settings;

namespace Coordinator.Configuration.Provider;

/// <summary>Creates the provider, with a client that the earlier configuration sources configure.</summary>
internal sealed class CoordinatorConfigurationSource(string prefix, CoordinatorConfigurationOptions options) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder)
    {
        CoordinatorClientOptions client = new();
        // A custom section name selects the cluster in that section instead of the application's own.
        OwnService? own = options.ClientSection == CoordinatorConfigurationOptions.DefaultClientSection ? OwnService.Of(builder) : null;
        own?.Check();
        IReadOnlyList<string> problems = own is null ? ReadSection(builder, client) : [];
        if (own is not null && builder is IConfiguration ofOwn)
            client.Labels = ofOwn.GetSection(options.ClientSection)[nameof(CoordinatorClientOptions.Labels)];
        if (problems.Count > 0)
            throw new InvalidOperationException(string.Join('\n', problems));
        options.ConfigureClient?.Invoke(client);
        if (own is not null)
            OwnService.Connect(client, own.Open);
        var connected = client.OpenSocket;
        ClientOverride.Apply(client);
        if (client.OpenSocket != connected)
            own = null;
        return new CoordinatorConfigurationProvider(prefix, options, client, StartPatience.Of(builder), own);
    }

    private IReadOnlyList<string> ReadSection(IConfigurationBuilder builder, CoordinatorClientOptions client)
    {
        // A host's builder is already a readable configuration.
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
            // Wrap the chained configuration so that it is not disposed, because the application still uses it.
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
