using System.Net;
using Coordinator.Client.Settings;
using Coordinator.Installation;
using LinkOptions = Coordinator.Silo.Links.LinkOptions;

namespace Coordinator.Silo.Hosting;

/// <summary>Reads Coordinator:Host and Coordinator:Cluster, and gathers what is wrong with them.</summary>
internal sealed class ClusterOptionsReader(SettingReader settings)
{
    private const string LinkAllowed = "ws://HOST:PORT or wss://HOST:PORT, where the other silos reach it";
    private const string UrlAllowed = "http://HOST:PORT, where clients reach it";
    private const string ListenAllowed = "ws://ADDRESS:PORT, where ADDRESS is an IP address, localhost or * (all)";
    private const int SilosMax = 9;

    /// <summary>Null: another host.</summary>
    public ClusterOptions? Read(HostKind host)
    {
        bool isCluster = host == HostKind.Cluster;
        List<ClusterSilo> silos = ReadSilos();
        string? siloId = settings.ExactText("Cluster:SiloId");
        if (silos.All(silo => silo.Id != siloId))
            siloId = settings.OptionalText("Cluster:SiloId");
        ClusterSilo? own = silos.FirstOrDefault(silo => silo.Id == siloId);
        // Where a silo is called is where it listens, unless it says otherwise: behind a name, or another port.
        IPEndPoint? listen = settings.OptionalText("Cluster:LinkListen") is { } text
            ? ParseListen(text)
            : own is null ? new IPEndPoint(IPAddress.Loopback, 0) : ParseListen(own.Link.GetLeftPart(UriPartial.Authority));
        ClusterSecret secret = ReadSecret("Secret", "The cluster's secret", isCluster);
        bool acceptsAnother = (settings.OptionalText("Cluster:AcceptedSecret") ?? settings.OptionalText("Cluster:AcceptedSecretFile")) is not null;
        ClusterSecret accepted = ReadSecret("AcceptedSecret", "The other secret that is accepted", isCluster && acceptsAnother);
        if (isCluster && acceptsAnother && accepted.IsSameAs(secret))
        {
            settings.AddNote(
                "Coordinator:Cluster:AcceptedSecret is the same as Coordinator:Cluster:Secret: silos with another one are refused.");
        }
        ClusterOptions options = new()
        {
            Name = settings.ExactName("Cluster:Name", "coordinator"),
            Secret = secret,
            SecretPath = settings.Path("Cluster:SecretFile"),
            AcceptedSecret = accepted,
            AcceptedSecretPath = settings.Path("Cluster:AcceptedSecretFile"),
            SiloId = siloId ?? "",
            LinkListen = listen ?? new IPEndPoint(IPAddress.Loopback, 0),
            CertificateAuthority = settings.Path("Cluster:CertificateAuthority"),
            Silos = silos,
            ReplaceLostPeersAfter = OptionsReader.ReadReplaceLostPeersAfter(settings, "Cluster"),
        };
        if (isCluster)
            Check(options, own, listen);
        else if (siloId is not null || silos.Count > 0)
            settings.AddProblem($"Coordinator:Cluster is given, and Coordinator:Host is {host}: set Coordinator:Host to Cluster, or leave it out.");
        return isCluster ? options : null;
    }

    private void Check(ClusterOptions options, ClusterSilo? own, IPEndPoint? listen)
    {
        if (options.Silos.Count is 0 or > SilosMax)
        {
            settings.AddProblem(
                $"Coordinator:Cluster:Silos lists {options.Silos.Count} silos: allowed are 1 to {SilosMax}. "
                + "Each has an Id, a Link and a Url.");
        }
        if (options.Silos.Select(silo => silo.Id).Distinct(StringComparer.Ordinal).Count() != options.Silos.Count)
            settings.AddProblem("Coordinator:Cluster:Silos lists two silos with the same Id.");
        if (own is null)
        {
            settings.AddProblem(
                $"Coordinator:Cluster:SiloId is \"{options.SiloId}\": allowed is the Id of one of Coordinator:Cluster:Silos"
                + $" ({string.Join(", ", options.Silos.Select(silo => silo.Id))}).");
        }
        else if (listen is null)
        {
            settings.AddProblem(
                $"Coordinator:Cluster:LinkListen is needed, or wrong: {settings.OptionalText("Cluster:LinkListen") ?? own.Link.ToString()} "
                + $"is no address to listen on. Allowed is {ListenAllowed}.");
        }
    }

    private List<ClusterSilo> ReadSilos()
    {
        List<ClusterSilo> silos = [];
        foreach (string index in settings.ChildrenOf("Cluster:Silos"))
        {
            string key = $"Cluster:Silos:{index}";
            silos.Add(new ClusterSilo(
                settings.ExactName($"{key}:Id", $"silo{index}"),
                settings.Read($"{key}:Link", "ws://127.0.0.1:1", text => Parse(text, "ws", "wss"), LinkAllowed),
                settings.Read($"{key}:Url", "http://127.0.0.1:1", text => Parse(text, "http", "https"), UrlAllowed)));
            foreach (string name in (string[])["Id", "Link", "Url"])
            {
                if (settings.OptionalText($"{key}:{name}") is null)
                    settings.AddProblem($"Coordinator:{key}:{name} is missing: a silo has an Id, a Link and a Url.");
            }
        }
        return silos;
    }

    // The value is never repeated in a message.
    private ClusterSecret ReadSecret(string name, string called, bool isNeeded)
    {
        // To the letter: the other silos may run an earlier version, which reads it so.
        string? text = settings.ExactText($"Cluster:{name}");
        string? file = settings.Path($"Cluster:{name}File");
        ClusterSecret secret = ClusterSecret.Of(text ?? "");
        if (text is not null && file is not null)
            settings.AddProblem($"Coordinator:Cluster:{name} and Coordinator:Cluster:{name}File are both given: one of them is enough.");
        try
        {
            if (text is null && file is not null)
                secret = ClusterSecret.OfFile(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            settings.AddProblem($"Coordinator:Cluster:{name}File {file} cannot be read: {e.Message}");
            return default;
        }
        if (isNeeded && secret.IsShort)
        {
            settings.AddProblem(
                $"{called} has {secret.Text.Length} bytes: it needs at least {LinkOptions.SecretBytesMin}, best random ones, "
                + $"and the same on all silos, in Coordinator:Cluster:{name}File or Coordinator:Cluster:{name}.");
        }
        return secret;
    }

    private static Uri? Parse(string text, params string[] schemes) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && schemes.Contains(uri.Scheme)
            && uri.Host.Length > 0 && uri.AbsolutePath is "/" && uri.Query.Length == 0
            ? uri
            : null;

    private static IPEndPoint? ParseListen(string text) =>
        text.StartsWith("ws://", StringComparison.OrdinalIgnoreCase) || text.StartsWith("wss://", StringComparison.OrdinalIgnoreCase)
            ? ListenAddress.Parse("http" + text[2..])
            : null;
}
