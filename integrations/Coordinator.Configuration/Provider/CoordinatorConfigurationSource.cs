using System.Diagnostics.CodeAnalysis;
using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Configuration.Provider.Flags;
using Coordinator.Settings.Binding;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// The configuration source for Coordinator settings. It creates the provider, whose client is configured from the
/// configuration sources that were added earlier.
/// </summary>
internal sealed class CoordinatorConfigurationSource(string prefix, CoordinatorConfigurationOptions options) : IConfigurationSource
{
    // The provider of the latest build, which the sources after this one read feature flags from.
    [SuppressMessage("Performance", "CA1859", Justification = "The configuration owns and disposes of the provider.")]
    private IConfigurationProvider? _built;

    private (string Prefix, string ClientSection) Origin => (prefix, options.ClientSection);

    private string? CachePath => options.CacheFile is { } file ? Path.GetFullPath(file) : null;

    public IConfigurationProvider Build(IConfigurationBuilder builder)
    {
        List<IConfigurationProvider> earlier = builder is IConfigurationRoot root ? [.. LayeredSettings.ProvidersOf(root).TakeWhile(one => one != _built)] : [];
        CoordinatorClientOptions client = new();
        // If the application hosts its own cluster, use that cluster. A custom ClientSection overrides this and selects
        // the cluster that is configured in that section.
        InApplicationClusterAccessor? own = options.ClientSection == CoordinatorConfigurationOptions.DefaultClientSection
            ? InApplicationClusterAccessor.Of(builder)
            : null;
        IReadOnlyList<string> problems = own is null ? ReadSection(builder, client, earlier) : [];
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
            own.Connect(client);
        }
        IDisposable? transport = options.ClientSection == CoordinatorConfigurationOptions.DefaultClientSection
            ? DefaultSettingsTransport.TryConnect(builder, client)
            : null;
        EarlierSources sources = new(earlier) { Root = builder as IConfigurationRoot };
        return _built = new CoordinatorConfigurationProvider(prefix, options, client, StartupWaitBudget.Of(builder), own, CacheFileIn(builder, own), sources)
        {
            Transport = transport,
            JoinsHostBuild = builder is IConfigurationRoot,
        };
    }

    /// <summary>
    /// Selects the cache file. Of several sources with the same path, only the first one writes to it.
    /// </summary>
    private SettingsCacheFile? CacheFileIn(IConfigurationBuilder builder, InApplicationClusterAccessor? own)
    {
        if (CachePath is not { } path)
            return null;

        // Paths that differ only in case are the same file on Windows and macOS.
        StringComparison comparison = OperatingSystem.IsLinux() ? StringComparison.Ordinal : StringComparison.OrdinalIgnoreCase;
        CoordinatorConfigurationSource first = builder.Sources.OfType<CoordinatorConfigurationSource>()
            .FirstOrDefault(source => path.Equals(source.CachePath, comparison)) ?? this;
        string separate = SettingsCacheFile.SeparatePath(path, prefix, options.ClientSection);
        CacheFileCipher cipher = new($"{path}.key", () => own?.SecretKeys() ?? []);
        if (first.Origin == Origin)
            return new SettingsCacheFile(path, prefix, formerPath: separate, cipher);

        // With the same prefix, the shared file could be a copy from the other source's cluster.
        return new SettingsCacheFile(separate, prefix, formerPath: first.Origin.Prefix == prefix ? null : path, cipher);
    }

    /// <summary>Reads the client's options from the earlier sources.</summary>
    /// <param name="flags">
    /// Receives the feature flags of the earlier sources if the builder does not expose them.
    /// </param>
    private IReadOnlyList<string> ReadSection(IConfigurationBuilder builder, CoordinatorClientOptions client, List<IConfigurationProvider> flags)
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
            flags.AddRange(FlagsOf(builder, new Queue<IConfigurationProvider>(before.Providers)));
            return OptionsBinder.BindClient(before.GetSection(options.ClientSection), client, before);
        }
        finally
        {
            // Reset the consumed streams, because the application's configuration still has to read them.
            foreach ((StreamConfigurationSource source, byte[] content) in streams)
                source.Stream = new MemoryStream(content);
        }
    }

    /// <summary>Returns a provider for the feature flags of each earlier source, in order.</summary>
    /// <param name="others">The temporary providers of the sources that are not Coordinator's.</param>
    private IEnumerable<IConfigurationProvider> FlagsOf(IConfigurationBuilder builder, Queue<IConfigurationProvider> others) => builder.Sources
        .TakeWhile(source => source != this)
        .Select(source => source is CoordinatorConfigurationSource coordinator ? coordinator._built : EarlierSources.CopyFlags(others.Dequeue()))
        .OfType<IConfigurationProvider>();

    private static byte[] Buffer(StreamConfigurationSource source)
    {
        using MemoryStream copy = new();
        source.Stream!.CopyTo(copy);
        source.Stream = new MemoryStream(copy.ToArray());
        return copy.ToArray();
    }
}
