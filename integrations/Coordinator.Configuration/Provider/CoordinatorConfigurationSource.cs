using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Client.Settings;

namespace Coordinator.Configuration.Provider;

/// <summary>Makes the provider, with a client as the sources before this one describe it.</summary>
internal sealed class CoordinatorConfigurationSource(string prefix, CoordinatorConfigurationOptions options) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder)
    {
        CoordinatorClientOptions client = new();
        // Whoever names a section means the cluster that is described there.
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
        // A host's builder has its configuration already.
        if (builder is IConfiguration present)
            return OptionsBinder.BindClient(present.GetSection(options.ClientSection), client, present as IConfigurationRoot);
        ConfigurationBuilder earlier = new();
        foreach ((string name, object value) in builder.Properties)
            earlier.Properties[name] = value;
        List<(StreamConfigurationSource Source, byte[] Content)> streams = [];
        foreach (IConfigurationSource source in builder.Sources.TakeWhile(source => source != this))
        {
            // Another one of these tells nothing about how to reach Coordinator, and would be read twice.
            if (source is CoordinatorConfigurationSource)
                continue;
            if (source is StreamConfigurationSource { Stream: not null } once)
                streams.Add((once, Buffer(once)));
            // Without disposing of it: the application goes on using what is chained.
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
            // They have been read to their end, and the application's own configuration has yet to read them.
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
