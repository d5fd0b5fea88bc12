using Coordinator.Client.Settings;
using Microsoft.Extensions.Options;

namespace Coordinator.Providers.Orleans.Settings;

/// <summary>
/// Reads a provider's section: options of its own, and beside them those of the client by their names. Anything else in it is
/// refused, as it is most likely a misspelt option.
/// </summary>
internal static class ProviderSection
{
    // The first is Orleans': it has led here.
    private static readonly string[] OfTheProvider =
        ["ProviderType", nameof(CoordinatorProviderOptions.KeyPrefix), nameof(CoordinatorProviderOptions.ServiceKey)];

    public static void Read(IConfigurationSection section, string provider, CoordinatorProviderOptions options, IConfigurationRoot? sources)
    {
        SettingReader settings = new(section);
        options.KeyPrefix = settings.Text(nameof(options.KeyPrefix), options.KeyPrefix);
        options.ServiceKey = settings.OptionalText(nameof(options.ServiceKey)) ?? options.ServiceKey;

        string[] ownPaths = [.. OfTheProvider.Select(name => ConfigurationPath.Combine(section.Path, name))];
        IConfiguration ofTheClient = new ConfigurationBuilder()
            .AddInMemoryCollection(section.AsEnumerable().Where(one => !ownPaths.Contains(one.Key, StringComparer.OrdinalIgnoreCase)))
            .Build();
        string[] problems = [.. settings.Problems, .. OptionsBinder.BindClient(ofTheClient.GetSection(section.Path), options.Client, sources)];
        if (problems.Length > 0)
            throw new OptionsValidationException(provider, typeof(CoordinatorProviderOptions), problems);
    }
}
