using Coordinator.Grains.Storage;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>Maps libpq connection settings to Npgsql settings.</summary>
internal static class LibpqSettingsMapper
{
    private static readonly Dictionary<string, string> SameInNpgsql = new(StringComparer.Ordinal)
    {
        ["host"] = "Host",
        ["port"] = "Port",
        ["dbname"] = "Database",
        ["user"] = "Username",
        ["password"] = "Password",
        ["passfile"] = "Passfile",
        ["options"] = "Options",
        ["application_name"] = "Application Name",
        ["sslmode"] = "SSL Mode",
        ["sslnegotiation"] = "SSL Negotiation",
        ["sslcert"] = "SSL Certificate",
        ["sslkey"] = "SSL Key",
        ["sslpassword"] = "SSL Password",
        ["sslrootcert"] = "Root Certificate",
        ["channel_binding"] = "Channel Binding",
        ["require_auth"] = "Require Auth",
        ["gssencmode"] = "GSS Encryption Mode",
        ["krbsrvname"] = "Kerberos Service Name",
    };

    /// <summary>
    /// The settings that are ignored. Coordinator sets its own timeouts, and the other settings have no effect with a
    /// single primary server.
    /// </summary>
    private static readonly HashSet<string> IgnoredSettings = new(StringComparer.Ordinal)
    {
        "connect_timeout", "keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout",
        "client_encoding", "fallback_application_name", "target_session_attrs", "load_balance_hosts", "sslcompression",
        "sslsni", "sslcertmode", "gsslib", "gssdelegation",
    };

    private static readonly HashSet<string> NotSupported = new(StringComparer.Ordinal)
    {
        "hostaddr", "service", "servicefile", "requirepeer", "requiressl", "replication", "sslcrl", "sslcrldir",
        "ssl_min_protocol_version", "ssl_max_protocol_version", "scram_client_key", "scram_server_key",
    };

    public static bool IsKnown(string name) =>
        SameInNpgsql.ContainsKey(name) || IgnoredSettings.Contains(name) || NotSupported.Contains(name);

    public static NpgsqlConnectionStringBuilder Apply(IEnumerable<KeyValuePair<string, string>> given)
    {
        NpgsqlConnectionStringBuilder settings = new();
        string place = "the first setting";
        foreach ((string name, string value) in given)
        {
            if (NotSupported.Contains(name))
            {
                throw ConnectionStringReader.Rejected($"{name} is not supported.");
            }

            if (SameInNpgsql.TryGetValue(name, out string? key))
            {
                // Npgsql uses the libpq values without the hyphen, as in verifyfull for verify-full.
                ConnectionStringReader.Set(settings, key, name == "sslmode" ? value.Replace("-", "", StringComparison.Ordinal) : value);
            }
            else if (name == "ssl")
            {
                // "ssl" is the JDBC name of this setting.
                settings.SslMode = value == "true" ? SslMode.Require : SslMode.Prefer;
            }
            else if (!IgnoredSettings.Contains(name))
            {
                throw ConnectionStringReader.Rejected($"{place} has an unknown name.");
            }

            place = $"the setting after {name}";
        }

        ApplyRootCertificate(settings);
        return settings;
    }

    // Match the behavior of libpq, which verifies the server against a specified root certificate even if sslmode does
    // not request verification.
    private static void ApplyRootCertificate(NpgsqlConnectionStringBuilder settings)
    {
        if (settings.RootCertificate == "system")
        {
            settings.RootCertificate = null;
            settings.SslMode = SslMode.VerifyFull;
        }
        else if (settings.RootCertificate is not null && settings.SslMode == SslMode.Require)
        {
            settings.SslMode = SslMode.VerifyCA;
        }
    }
}
