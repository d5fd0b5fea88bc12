using System.Globalization;
using System.Net;
using Coordinator.Client.Settings;
using Coordinator.Contracts;
using Coordinator.Grains.Backup;
using Coordinator.Installation;
using Coordinator.Replica.State;
using Coordinator.Silo.Access;
using Coordinator.Silo.Backups;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Makes the options out of the configuration, or says all that is wrong with it at once: each problem names the
/// option, the value and what is allowed. A key that nothing reads is a problem too: most likely a misspelt one.
/// </summary>
internal static class OptionsReader
{
    private const string HowToClosePort =
        " Set it to Require, with Coordinator:Orleans:CertificateAuthority, or let Coordinator:Orleans:Endpoint be a loopback address if there is "
        + "no other machine; or, if the network itself is safe, set Coordinator:AllowInsecure to true (--allow-insecure true).";

    private static readonly IReadOnlyList<string> SecretPrefixes = ["secrets/"];

    /// <exception cref="StartupException">The options are bad.</exception>
    public static CoordinatorOptions Read(IConfiguration configuration)
    {
        SettingReader settings = new(configuration.GetSection(CoordinatorOptions.SectionName));
        CoordinatorOptions options = Read(configuration, settings);
        LoggingSettings.Read(configuration, settings);
        CheckCombinations(options, settings);
        settings.CheckForUnknownKeys();
        return settings.Problems.Count > 0
            ? throw new StartupException(ExitCode.BadOptions, string.Join('\n', settings.Problems))
            : options with
            {
                Unused = [.. settings.Unused, .. UnusedSettings.Find((IConfigurationRoot)configuration, Names())],
                OpenPortWarning = FindOpenPortWarning(options),
                Notes = settings.Notes,
            };
    }

    /// <summary>Of all options, and of the first in each list.</summary>
    internal static IReadOnlyCollection<string> Names()
    {
        string[] lists = ["AllowedHosts:0", "AllowedOrigins:0", "Orleans:CertificateNames:0", "Orleans:Databases:0", "Cluster:Silos:0:Id"];
        IConfiguration all = new ConfigurationBuilder()
            .AddInMemoryCollection(lists.Select(name => KeyValuePair.Create($"{CoordinatorOptions.SectionName}:{name}", (string?)"x")))
            .Build();
        SettingReader settings = new(all.GetSection(CoordinatorOptions.SectionName));
        Read(all, settings);
        return settings.Names;
    }

    /// <summary>How long a peer has to be lost until it is replaced by itself; null: it is not.</summary>
    public static TimeSpan? ReadReplaceLostPeersAfter(SettingReader settings, string part) => settings.OptionalText($"{part}:ReplaceLostPeersAfter") is null
        ? null
        : settings.Duration($"{part}:ReplaceLostPeersAfter", TimeSpan.FromMinutes(5), TimeSpan.FromSeconds(5), TimeSpan.FromDays(1));

    private static CoordinatorOptions Read(IConfiguration configuration, SettingReader settings)
    {
        IPEndPoint listen = settings.Read("Listen", ListenAddress.Default, ListenAddress.Parse, ListenAddress.Allowed);
        HostKind host = StorageOptionsReader.ReadHost(settings);
        StorageOptions storage = StorageOptionsReader.Read(configuration, settings);
        CertificateOptions? certificate = ReadCertificate(settings, storage.SharedFolder);
        (string? operatorToken, string? operatorTokenPath) = ReadOperatorToken(settings);
        bool requiresAuthentication = settings.Flag("RequireAuthentication", false);
        return new CoordinatorOptions
        {
            Listen = listen,
            Certificate = certificate,
            Jwt = ReadJwt(settings),
            DataFolder = storage.DataFolder,
            AllowInsecure = settings.Flag("AllowInsecure", false),
            RequireAuthentication = requiresAuthentication,
            OperatorToken = operatorToken,
            OperatorTokenPath = operatorTokenPath,
            SecretKeys = ReadSecretKeys(settings),
            SecretKeyPath = settings.Path("Secrets:KeyFile"),
            SecretPrefixes = settings.List("Secrets:Prefixes") is { Count: > 0 } prefixes ? prefixes : SecretPrefixes,
            CheckedPrefixes = settings.List("CheckedPrefixes"),
            RequestsPerSecond = settings.Number("RequestsPerSecond", 0, 0, 1_000_000),
            AllowedHosts = ReadCallers(settings, "AllowedHosts", AllowedCallers.ParseHost, AllowedCallers.HostAllowed),
            AllowedOrigins = ReadCallers(settings, "AllowedOrigins", AllowedCallers.ParseOrigin, AllowedCallers.OriginAllowed),
            Cluster = new ClusterOptionsReader(settings).Read(host),
            Restore = ReadRestore(settings),
            Backup = ReadBackup(settings),
            Orleans = host == HostKind.Orleans ? OrleansOptionsReader.Read(
                settings, certificate, requiresAuthentication && !IPAddress.IsLoopback(listen.Address)) : null,
            Join = storage.Join,
            Groups = settings.Number("Groups", 1, 1, Limits.GroupsMax),
            Peers = settings.Number("Peers", 3, 1, 7),
            ElectionTimeout = settings.Duration(
                "ElectionTimeout", TimeSpan.FromSeconds(1), TimeSpan.FromMilliseconds(100), TimeSpan.FromMinutes(1)),
            HeartbeatInterval = settings.Duration(
                "HeartbeatInterval", TimeSpan.FromMilliseconds(100), TimeSpan.FromMilliseconds(10), TimeSpan.FromSeconds(10)),
            StateCheckEntries = settings.Number("StateCheckEntries", 10_000, 100, 10_000_000),
            TrustStorage = settings.Flag("TrustStorage", false),
            Postgres = storage.Postgres,
            ConnectionString = storage.ConnectionString,
        };
    }

    /// <summary>With a certificate clients are served over TLS, whatever the address begins with.</summary>
    /// <param name="sharedFolder">Of all silos on this machine: they trust the authority that one of them has made.</param>
    private static CertificateOptions? ReadCertificate(SettingReader settings, string sharedFolder)
    {
        string? file = settings.Path("Certificate:File");
        string? key = settings.Path("Certificate:Key");
        string? password = settings.ExactText("Certificate:Password");
        bool acceptsPlaintext = settings.Flag("Certificate:AcceptPlaintext", false);
        string? clientAuthority = settings.Path("Certificate:ClientAuthority");
        bool isCreated = settings.Flag("Certificate:Create", false) && file is null && ListenAddress.IsSecure(settings.Text("Listen", ListenAddress.Default));
        if (isCreated)
            file = OwnCertificate.FileIn(sharedFolder);
        if (file is not null)
        {
            return new CertificateOptions(file, isCreated ? null : key, isCreated ? null : password)
            {
                AcceptsPlaintext = acceptsPlaintext,
                ClientAuthority = clientAuthority,
                IsCreated = isCreated,
            };
        }
        if (key is not null || password is not null)
            settings.AddProblem("Coordinator:Certificate:Key and Coordinator:Certificate:Password are of use with Coordinator:Certificate:File (--certificate) alone.");
        if (ListenAddress.IsSecure(settings.Text("Listen", ListenAddress.Default)))
        {
            settings.AddProblem(
                "Coordinator:Listen begins with https, and there is no certificate: name its file with --certificate "
                + "(Coordinator:Certificate:File), or let Coordinator:Certificate:Create be true.");
        }
        return null;
    }

    private static (string? Token, string? Path) ReadOperatorToken(SettingReader settings)
    {
        string? token = settings.OptionalText("OperatorToken");
        string? path = settings.Path("OperatorTokenFile");
        if (token is not null && path is not null)
            settings.AddProblem("Coordinator:OperatorToken and Coordinator:OperatorTokenFile are both given: one of them says what the token is.");
        if (token is { Length: < OperatorTokenFile.CharactersMin })
            settings.AddProblem($"Coordinator:OperatorToken has {token.Length} characters: allowed are {OperatorTokenFile.CharactersMin} or more, so that nobody guesses it.");
        return (token, path);
    }

    private static JwtOptions? ReadJwt(SettingReader settings)
    {
        string? issuer = settings.OptionalText("Jwt:Issuer");
        string? audience = settings.OptionalText("Jwt:Audience");
        string? keys = settings.Path("Jwt:KeysFile");
        string identity = settings.Text("Jwt:IdentityClaim", "sub");
        string groups = settings.Text("Jwt:GroupsClaim", "groups");
        if (issuer is null && audience is null && keys is null)
            return null;
        // Without an audience, a token that somebody gave to another service would be good here.
        if (issuer is null || audience is null)
            settings.AddProblem("Tokens of an identity provider want both Coordinator:Jwt:Issuer and Coordinator:Jwt:Audience.");
        else if (keys is null && !(Uri.TryCreate(issuer, UriKind.Absolute, out Uri? address) && (address.Scheme == Uri.UriSchemeHttps || address.IsLoopback)))
            settings.AddProblem($"Coordinator:Jwt:Issuer is \"{issuer}\": its keys are fetched from there, so it has to be an https address, or Coordinator:Jwt:KeysFile has to name a file with them.");
        return new JwtOptions(issuer ?? "", audience ?? "", keys, identity, groups);
    }

    private static IReadOnlyList<ReadOnlyMemory<byte>> ReadSecretKeys(SettingReader settings)
    {
        if (settings.Path("Secrets:KeyFile") is not { } file)
            return [];
        try
        {
            return SecretKeyFile.Read(file);
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            settings.AddProblem($"Coordinator:Secrets:KeyFile {file} cannot be used: {e.Message}");
            return [];
        }
    }

    private static List<string> ReadCallers(
        SettingReader settings, string key, Func<string, string?> parse, string allowed)
    {
        List<string> callers = [];
        foreach (string text in settings.List(key))
        {
            if (parse(text) is { } caller)
                callers.Add(caller);
            else
                settings.AddUnused($"Coordinator:{key} has \"{text}\", which no request matches: allowed is {allowed}");
        }
        if (callers.Contains(AllowedCallers.Any))
            settings.AddNote($"Coordinator:{key} is {AllowedCallers.Any}: any page in a browser that reaches this silo may call it.");
        return callers;
    }

    private static void CheckCombinations(CoordinatorOptions options, SettingReader settings)
    {
        if (options.Join is not null && options.Orleans is null)
        {
            settings.AddProblem(
                "Coordinator:Join (--join) is given, and Coordinator:Host is not Orleans: silos join each other in that host alone.");
        }

        if (options.Join is not null && options.Restore is not null)
            settings.AddProblem("Coordinator:Join (--join) makes no new cluster: Coordinator:Restore (--restore) goes with the first silo.");

        if (!IPAddress.IsLoopback(options.Listen.Address) && !options.AllowInsecure
            && (options.Certificate is null || !options.RequireAuthentication))
        {
            settings.AddProblem(
                $"Coordinator:Listen is {options.Listen}, which other machines can reach, and this silo does not "
                + string.Join(" or ", MissingFrom(options))
                + ": whoever reaches it can take and break every lock. Listen on a loopback address such as "
                + $"{ListenAddress.Default}, or, if the network itself is safe, set Coordinator:AllowInsecure to true (--allow-insecure true).");
        }

        if (options.Orleans is { } orleans)
            CheckOrleans(options, orleans, settings);

        if (options.Cluster is { IsLinkSecured: true } && options.Certificate is null)
        {
            settings.AddProblem(
                "This silo's Link begins with wss, and there is no certificate: name its file with --certificate "
                + "(Coordinator:Certificate:File).");
        }

        if (options.Cluster is { IsLinkSecured: false } cluster && !IPAddress.IsLoopback(cluster.LinkListen.Address) && !options.AllowInsecure)
        {
            settings.AddProblem(
                $"Coordinator:Cluster:LinkListen is {cluster.LinkListen}, which other machines can reach: the links ask for the "
                + "cluster's secret, and do not encrypt. Let the Link of all silos begin with wss, or, if the network itself is safe, "
                + "set Coordinator:AllowInsecure to true (--allow-insecure true).");
        }

        if (options.HeartbeatInterval * 3 > options.ElectionTimeout)
        {
            settings.AddProblem(
                $"Coordinator:HeartbeatInterval is {options.HeartbeatInterval}, and Coordinator:ElectionTimeout is "
                + $"{options.ElectionTimeout}: the time-out has to be at least three times the interval.");
        }

        if (options.Peers % 2 == 0)
        {
            settings.AddProblem(
                $"Coordinator:Peers is {options.Peers}: allowed is an odd number, since an even one survives no more failures.");
        }
    }

    private static void CheckOrleans(CoordinatorOptions options, OrleansOptions orleans, SettingReader settings)
    {
        if (orleans.Tls != OrleansTlsMode.None && (options.Certificate is null || orleans.CertificateAuthority is null))
        {
            settings.AddProblem(
                $"Coordinator:Orleans:Tls is {orleans.Tls}: it wants this silo's certificate (--certificate FILE) and, in "
                + "Coordinator:Orleans:CertificateAuthority, the PEM file of the authority that signs those of all silos.");
        }

        if (IsOpenToNetwork(options, orleans))
        {
            if (options.AllowInsecure)
                settings.AddNote(DescribeOpenPort(options, orleans));
            else if (options.RequireAuthentication)
                settings.AddProblem(DescribeOpenPort(options, orleans) + HowToClosePort);
        }

        if (orleans is { Tls: not OrleansTlsMode.None, CertificateNames.Count: 0, CertificateAuthority: { } authority } && !OrleansTls.IsForSilosAlone(authority))
        {
            settings.AddNote(
                $"Whoever has a server's certificate of an authority in {authority} is taken for a silo, and may do everything. If it signs others too, "
                + "name the silos' in Coordinator:Orleans:CertificateNames: a name that theirs alone have.");
        }
    }

    /// <summary>Clients are served on loopback alone, and so without rights; but the Orleans ports are open to other machines.</summary>
    private static string? FindOpenPortWarning(CoordinatorOptions options) =>
        options is { Orleans: { } orleans, AllowInsecure: false, RequireAuthentication: false } && IPAddress.IsLoopback(options.Listen.Address)
            && IsOpenToNetwork(options, orleans)
            ? DescribeOpenPort(options, orleans) + HowToClosePort
            : null;

    private static bool IsOpenToNetwork(CoordinatorOptions options, OrleansOptions orleans) =>
        orleans.Tls != OrleansTlsMode.Require && !IPAddress.IsLoopback(orleans.Address ?? options.Listen.Address);

    private static string DescribeOpenPort(CoordinatorOptions options, OrleansOptions orleans) =>
        $"Other silos reach this one at {orleans.Address ?? options.Listen.Address}, where other machines can, and Coordinator:Orleans:Tls is "
        + $"{orleans.Tls}: whoever reaches it can join the cluster, and may do everything.";

    private static IEnumerable<string> MissingFrom(CoordinatorOptions options)
    {
        if (options.Certificate is null)
            yield return "encrypt (--certificate FILE)";
        if (!options.RequireAuthentication)
            yield return "authenticate (--require-authentication true)";
    }

    private static BackupOptions? ReadBackup(SettingReader settings)
    {
        string? folder = settings.Path("Backup:Folder");
        bool isChosen = settings.OptionalText("Backup:Every") is not null || settings.OptionalText("Backup:Keep") is not null;
        TimeSpan every = settings.Duration("Backup:Every", BackupOptions.DefaultEvery, TimeSpan.FromMinutes(1), TimeSpan.FromDays(365));
        int keep = settings.Number("Backup:Keep", BackupOptions.DefaultKeep, 1, 10_000);
        if (folder is not null)
            return new BackupOptions(folder, every, keep);
        if (isChosen)
            settings.AddProblem("Coordinator:Backup:Every and Coordinator:Backup:Keep are of use with Coordinator:Backup:Folder alone.");
        return null;
    }

    private static RestoreOptions? ReadRestore(SettingReader settings)
    {
        string? file = settings.Path("Restore:File");
        string floor = settings.Read(
            "Restore:Floor", "0", text => IsFloor(text) ? text : null, $"a whole number from 0 to {RestoredState.StartMax}");
        bool hasHoldBack = settings.OptionalText("Restore:HoldBack") is not null;
        TimeSpan holdBack = settings.Duration(
            "Restore:HoldBack", ClusterRestore.LongestHold, TimeSpan.Zero, ClusterRestore.LongestHold);
        if (file is not null)
        {
            return new RestoreOptions(
                file, long.Parse(floor, CultureInfo.InvariantCulture), hasHoldBack ? holdBack : null);
        }
        if (hasHoldBack || floor != "0")
            settings.AddProblem("Coordinator:Restore:Floor and Coordinator:Restore:HoldBack are of use with Coordinator:Restore:File (--restore) alone.");
        return null;
    }

    private static bool IsFloor(string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long floor) && floor <= RestoredState.StartMax;
}
