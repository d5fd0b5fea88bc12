using System.Globalization;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Client.Settings;

/// <summary>
/// Reads typed values from one section and gathers what is wrong. A bad value counts as its default from there on: it
/// is reported once, and the caller refuses the whole at the end.
/// </summary>
internal sealed class SettingReader(IConfigurationSection section)
{
    private readonly HashSet<string> _known = new(StringComparer.OrdinalIgnoreCase);
    private readonly List<string> _problems = [];
    private readonly List<string> _unused = [];
    private readonly List<string> _notes = [];

    public IReadOnlyList<string> Problems => _problems;

    /// <summary>What has no effect as it is written.</summary>
    public IReadOnlyList<string> Unused => _unused;

    /// <summary>What whoever starts the silo ought to know.</summary>
    public IReadOnlyList<string> Notes => _notes;

    /// <summary>The names of all settings that were read.</summary>
    public IReadOnlyCollection<string> Names => _known;

    public void AddProblem(string problem) => _problems.Add(problem);

    public void AddNote(string note) => _notes.Add(note);

    /// <summary>
    /// Reports a setting that has no effect. It is no error, as earlier versions accepted it, but no new cluster is
    /// founded with one.
    /// </summary>
    public void AddUnused(string what) => _unused.Add(what);

    public T Read<T>(string key, string defaultText, Func<string, T?> parse, string allowed)
        where T : class => ReadValue<T?>(key, null, parse, allowed) ?? parse(defaultText)!;

    public string Text(string key, string defaultValue) =>
        Read(key, defaultValue, text => string.IsNullOrWhiteSpace(text) ? null : text, "a text that is not empty");

    /// <summary>Null if it is absent or empty.</summary>
    public string? OptionalText(string key) => Raw(key) is { Length: > 0 } text ? text : null;

    /// <summary>A file's or folder's absolute path; null if it is absent or empty.</summary>
    public string? Path(string key)
    {
        if (OptionalText(key) is null)
            return null;
        string path = SettingText.ResolvePath(section[key]!, out string? asItStands);
        if (asItStands is null)
            return path;
        _notes.Add(
            $"{section.Path}:{key} leads to {path} now, and an earlier start has made \"{SettingText.Printable(asItStands)}\": that is used. "
            + "To end this, stop the silo and move it there.");
        return asItStands;
    }

    /// <summary>
    /// A name exactly as it is written: other silos and stored data know this one by it. Quotes, spaces and line ends
    /// around it are reported, not removed.
    /// </summary>
    public string ExactName(string key, string defaultValue)
    {
        string clean = Text(key, defaultValue);
        if (section[key] is not { Length: > 0 } name || name == clean)
            return clean;
        AddUnused($"{section.Path}:{key} is \"{SettingText.Printable(name)}\", where quotes, spaces and line ends are a part of the name");
        return name;
    }

    /// <summary>
    /// The text exactly as it is written, for what has to be the same on other silos; null if it is absent or empty.
    /// </summary>
    public string? ExactText(string key) => OptionalText(key) is null ? null : section[key];

    public bool Flag(string key, bool defaultValue) =>
        ReadValue(key, defaultValue, text => bool.TryParse(text, out bool value) ? value : null, "true or false");

    public int Number(string key, int defaultValue, int min, int max) => ReadValue(
        key,
        defaultValue,
        text => int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out int value)
            && value >= min && value <= max ? value : null,
        $"a whole number from {min} to {max}");

    public double Ratio(string key, double defaultValue) => ReadValue(
        key,
        defaultValue,
        text => double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out double value) ? value : null,
        "a number such as 0.01");

    /// <summary>Reads an enum member by its name, ignoring case. Numeric values are rejected.</summary>
    public T Choice<T>(string key, T defaultValue, string allowed)
        where T : Enum
    {
        Type type = defaultValue.GetType();
        object? Parse(string text) => Enum.GetNames(type).Contains(text, StringComparer.OrdinalIgnoreCase) ? Enum.Parse(type, text, ignoreCase: true) : null;
        return ReadValue(key, defaultValue, Parse, allowed);
    }

    /// <summary>Written as <see cref="DurationText"/> says.</summary>
    public TimeSpan Duration(string key, TimeSpan defaultValue, TimeSpan min, TimeSpan max) => ReadValue(
        key,
        defaultValue,
        text => DurationText.Parse(text) is { } value && value >= min && value <= max ? value : null,
        $"a time from {Describe(min)} to {Describe(max)}, written as {DurationText.Examples}");

    /// <summary>The same, of which the caller checks the range.</summary>
    public TimeSpan Duration(string key, TimeSpan defaultValue) =>
        ReadValue(key, defaultValue, text => DurationText.Parse(text), $"a time, written as {DurationText.Examples}");

    /// <summary>The names of the sections in an array, in order.</summary>
    public IReadOnlyList<string> ChildrenOf(string key) => [.. section.GetSection(key).GetChildren().Select(child => child.Key)];

    /// <summary>An array, or one text with commas or semicolons; of both, all.</summary>
    public IReadOnlyList<string> List(string key)
    {
        IConfigurationSection[] items = [.. section.GetSection(key).GetChildren()];
        _known.UnionWith(items.Select(item => $"{key}:{item.Key}"));
        return [.. items.Select(item => item.Value).Append(Raw(key)).SelectMany(ItemsOf)];
    }

    /// <summary>
    /// As <see cref="List"/>, but a text takes the place of all that earlier sources say, and so does an array that comes after a text:
    /// a variable of the environment counts in place of a file, however either is written.
    /// </summary>
    /// <param name="sources">Where the section comes from; if it is not known, all count.</param>
    public IReadOnlyList<string> LaterList(string key, IConfigurationRoot? sources)
    {
        IReadOnlyList<string> all = List(key);
        string path = ConfigurationPath.Combine(section.Path, key);
        IConfigurationProvider[] providers = [.. sources?.Providers ?? []];
        int text = Array.FindLastIndex(providers, source => source.TryGet(path, out string? value) && ItemsOf(value).Count > 0);
        if (text < 0 || sources![path] != section[key])
            return all;
        string[] later = [.. providers[(text + 1)..].SelectMany(source => source.GetChildKeys([], path))];
        return later.Length == 0
            ? ItemsOf(Raw(key))
            : [.. section.GetSection(key).GetChildren().Where(item => later.Contains(item.Key, StringComparer.OrdinalIgnoreCase))
                .SelectMany(item => ItemsOf(item.Value))];
    }

    /// <summary>Call last: every key that was not asked for by then is unknown.</summary>
    public void CheckForUnknownKeys()
    {
        foreach ((string path, string? value) in section.AsEnumerable(makePathsRelative: true))
        {
            if (value is not null && !_known.Contains(path))
            {
                string names = string.Join(", ", _known.Where(name => !name.Any(char.IsDigit)).Order(StringComparer.Ordinal));
                string beside = path.Contains("ConnectionString", StringComparison.OrdinalIgnoreCase)
                    ? $" A connection string is ConnectionStrings:{section.Path}, beside this section."
                    : "";
                AddProblem($"{section.Path}:{path} is not an option.{beside} The options are: {names}.");
            }
        }
    }

    private static string Describe(TimeSpan span) =>
        span < TimeSpan.FromSeconds(1) ? $"{span.TotalMilliseconds:0}ms"
        : span < TimeSpan.FromMinutes(1) ? $"{span.TotalSeconds:0}s"
        : span.TotalHours % 1 != 0 ? $"{span.TotalMinutes:0}m" : $"{span.TotalHours:0}h";

    private T ReadValue<T>(string key, T defaultValue, Func<string, object?> parse, string allowed)
    {
        if (Raw(key) is not { } text)
        {
            return defaultValue;
        }

        if (parse(text) is { } value)
        {
            return (T)value;
        }

        AddProblem($"{section.Path}:{key} is \"{text}\": allowed is {allowed}.");
        return defaultValue;
    }

    private string? Raw(string key)
    {
        _known.Add(key);
        return section[key] is { } text ? SettingText.Clean(text) : null;
    }

    private static IReadOnlyList<string> ItemsOf(string? text) =>
        [.. (text ?? "").Split([',', ';']).Select(SettingText.Clean).Where(item => item.Length > 0)];
}
