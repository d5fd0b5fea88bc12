using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Client.Settings;

/// <summary>
/// Sets the properties of an options object from a configuration section. An absent key leaves its property unchanged,
/// and an unknown key is reported as a problem. The options class validates ranges.
/// </summary>
internal static class OptionsBinder
{
    /// <summary>Applies a section to the options.</summary>
    /// <returns>All problems with the section, each of which names its setting.</returns>
    public static IReadOnlyList<string> Bind<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        IConfigurationSection section, T options) => Bind(new SettingReader(section), options, minNumber: int.MinValue);

    /// <summary>Applies the section to the options.</summary>
    /// <param name="sources">The configuration that contains the section, if it is known.</param>
    /// <returns>All problems in the section, each naming its setting.</returns>
    public static IReadOnlyList<string> BindClient(IConfigurationSection section, CoordinatorClientOptions options, IConfigurationRoot? sources)
    {
        SettingReader settings = new(section);
        foreach (string endpoint in settings.LaterList(nameof(options.Endpoints), sources))
            options.Endpoints.Add(endpoint);
        IReadOnlyList<string> problems = Bind(settings, options, minNumber: 0);
        options.CertificateAuthority = settings.Path(nameof(options.CertificateAuthority)) ?? options.CertificateAuthority;
        return problems;
    }

    private static IReadOnlyList<string> Bind<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        SettingReader settings, T options, int minNumber)
    {
        foreach (PropertyInfo option in typeof(T).GetProperties().Where(option => option.SetMethod is { IsPublic: true }))
        {
            string name = option.Name;
            object? value = option.GetValue(options) switch
            {
                _ when option.PropertyType == typeof(string) => settings.OptionalText(name),
                _ when option.PropertyType == typeof(TimeSpan?) => settings.OptionalText(name) is null ? null : settings.Duration(name, TimeSpan.FromDays(1)),
                TimeSpan duration => settings.Duration(name, duration),
                int number => settings.Number(name, number, minNumber, int.MaxValue),
                bool flag => settings.Flag(name, flag),
                double ratio => settings.Ratio(name, ratio),
                Enum choice => settings.Choice(name, choice, string.Join(", ", Enum.GetNames(option.PropertyType))),
                _ => null,
            };
            if (value is not null)
                option.SetValue(options, value);
        }
        settings.CheckForUnknownKeys();
        return settings.Problems;
    }
}
