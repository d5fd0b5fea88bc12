using System.Data.Common;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Reads a PostgreSQL connection string in any of the forms that people have: Npgsql's, a URI, or the words of libpq.
/// Invariant: no message repeats what was not understood, since it may be a password or a part of one.
/// </summary>
public static class ConnectionStringReader
{
    private const string QuoteHint = "A value that holds ; = or spaces goes in quotes: Password='…'.";

    /// <exception cref="DatabaseRefusedException">It cannot be read; the message says where, and what to do.</exception>
    public static NpgsqlConnectionStringBuilder Read(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        NpgsqlConnectionStringBuilder settings = ConnectionUri.IsUri(text) ? LibpqSettings.Apply(ConnectionUri.Read(text))
            : LibpqWords.Read(text) is { } words ? LibpqSettings.Apply(words)
            : ReadNpgsql(text);
        CheckWhatIsShown(settings);
        if (!settings.ShouldSerialize("GSS Encryption Mode"))
        {
            // Npgsql tries Kerberos first, which costs time and a warning wherever there is none.
            settings.GssEncryptionMode = GssEncryptionMode.Disable;
        }

        return settings;
    }

    internal static DatabaseRefusedException Refused(string problem) => new($"The connection string cannot be read: {problem}");

    private static NpgsqlConnectionStringBuilder ReadNpgsql(string text)
    {
        DbConnectionStringBuilder given = new();
        try
        {
            given.ConnectionString = text;
        }
        catch (ArgumentException)
        {
            throw Refused($"it is not of the form Host=…;Username=…;Password=…;Database=…. {QuoteHint}");
        }

        NpgsqlConnectionStringBuilder settings = new();
        string place = "its first setting";
        foreach (string key in given.Keys)
        {
            if (!settings.ContainsKey(key))
            {
                throw Refused($"{place} has a name that is not known. {QuoteHint}");
            }

            Set(settings, key, (string)given[key]);
            place = $"the setting after {key}";
        }

        return settings;
    }

    /// <param name="key">One that Npgsql knows.</param>
    internal static void Set(NpgsqlConnectionStringBuilder settings, string key, string value)
    {
        try
        {
            settings[key] = value;
        }
        catch (Exception e) when (e is ArgumentException or FormatException or InvalidCastException or OverflowException)
        {
            // Not the exception either: it holds the value.
            throw Refused($"the value of {key} is not one that is allowed there.");
        }
    }

    // These are named in logs and messages. A password that strayed into one, for want of a separator, must not be.
    private static void CheckWhatIsShown(NpgsqlConnectionStringBuilder settings)
    {
        foreach ((string name, string? value) in new[]
            { ("Host", settings.Host), ("Database", settings.Database), ("Username", settings.Username) })
        {
            bool isFolder = name == "Host" && value?.StartsWith('/') == true;
            if (value?.Contains('=', StringComparison.Ordinal) == true
                || (name == "Host" && !isFolder && value?.Any(char.IsWhiteSpace) == true))
            {
                throw Refused($"the {name} in it seems to hold further settings. Put a ; between them. {QuoteHint}");
            }

            // me:secret or me:secret@db, of a URI without its beginning. A user of some platforms is me@db, and a port follows a host.
            bool hasColon = value?.Contains(':', StringComparison.Ordinal) == true;
            bool hasAt = value?.Contains('@', StringComparison.Ordinal) == true;
            if (name == "Host" ? hasAt && !isFolder : hasColon && (hasAt || (name == "Username" && settings.Password is null)))
            {
                throw Refused($"the {name} in it seems to hold a password too. That is a setting of its own: Password='…'.");
            }
        }
    }
}
