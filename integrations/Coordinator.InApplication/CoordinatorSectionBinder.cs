using System.Net;
using System.Net.NetworkInformation;
using Coordinator.Client;
using Coordinator.Client.Settings;
using Coordinator.Server.Access;
using Coordinator.Server.Instances;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.InApplication;

/// <summary>
/// Binds the <c>Coordinator</c> configuration section of an application that hosts Coordinator. Invariant: an unknown
/// key or invalid value causes only a warning, but the old name of a renamed option is an error.
/// </summary>
internal sealed class CoordinatorSectionBinder(IConfiguration configuration)
{
    private const string Name = "Coordinator";

    public SettingReader Reader { get; } = new(configuration.GetSection(Name));

    /// <exception cref="OptionsValidationException">The section uses the old name of a renamed option.</exception>
    public void BindClient(CoordinatorClientOptions options)
    {
        if (RenamedOptions.FindProblems(configuration.GetSection(Name)) is { Count: > 0 } problems)
            throw new OptionsValidationException(Options.DefaultName, typeof(CoordinatorClientOptions), problems);

        Bind(nameof(options.SessionTtl), options.SessionTtl, Reader.Duration, value => options.SessionTtl = value);
        Bind(nameof(options.MaxWindDown), options.MaxWindDown, Reader.Duration, value => options.MaxWindDown = value);
        Bind(nameof(options.RequestTimeout), options.RequestTimeout, Reader.Duration, value => options.RequestTimeout = value);
        Bind(nameof(options.DriftMargin), options.DriftMargin, Reader.Duration, value => options.DriftMargin = value);
        Bind(nameof(options.DriftMarginRatio), options.DriftMarginRatio, Reader.Ratio, value => options.DriftMarginRatio = value);
        Bind(nameof(options.ExpiresSessionsOnExit), options.ExpiresSessionsOnExit, Reader.Flag, value => options.ExpiresSessionsOnExit = value);
        Bind(nameof(options.RejectDeadlocks), options.RejectDeadlocks, Reader.Flag, value => options.RejectDeadlocks = value);
        Bind(nameof(options.ClientName), options.ClientName, Reader.Text, value => options.ClientName = value);
        Bind(nameof(options.Labels), options.Labels, (key, _) => Reader.OptionalText(key), value => options.Labels = value);
        options.MaxOpenRequests = Reader.Number(nameof(options.MaxOpenRequests), options.MaxOpenRequests, 1, options.MaxOpenRequests);

        void Bind<T>(string key, T before, Func<string, T, T> read, Action<T> assign)
        {
            assign(read(key, before));
            try
            {
                options.Validated();
            }
            catch (ArgumentException e)
            {
                assign(before);
                Reader.AddProblem($"{Name}:{key} is not valid. {e.Message.ReplaceLineEndings(" ")}");
            }
        }
    }

    /// <summary>Restores the default of a configured value that conflicts with a value from code.</summary>
    public void ResolveConflicts(CoordinatorClientOptions options, ILogger log)
    {
        if (options.DriftMargin <= options.SessionTtl / 4)
            return;
        CoordinatorClientOptions defaults = new(), configured = new();
        BindClient(configured);
        if (options.DriftMargin == configured.DriftMargin && configured.DriftMargin != defaults.DriftMargin)
        {
            options.DriftMargin = defaults.DriftMargin;
            InstanceLogMessages.SettingIgnored(log, $"{Name}:DriftMargin must be at most a quarter of the SessionTtl that is set in code.");
        }
        else if (options.SessionTtl == configured.SessionTtl && configured.SessionTtl != defaults.SessionTtl)
        {
            options.SessionTtl = defaults.SessionTtl;
            InstanceLogMessages.SettingIgnored(log, $"{Name}:SessionTtl must be at least four times the DriftMargin that is set in code.");
        }
    }

    public void BindStorage(InstanceOptions options, IHostEnvironment? environment)
    {
        options.AllowFsyncOff = Reader.Flag(nameof(options.AllowFsyncOff), environment.IsDevelopmentOrTest());
        options.LosslessFailovers = Reader.Flag(nameof(options.LosslessFailovers), false);
        options.TrustStorage = Reader.Flag(nameof(options.TrustStorage), false);
        options.MaxConfigurationMiB = Reader.Number(nameof(options.MaxConfigurationMiB), 0, 0, int.MaxValue);
        if (Reader.Path(nameof(options.DataFolder)) is { } folder && options.DataFolder is null)
            (options.DataFolder, options.IsDataFolderFromConfiguration) = (folder, true);
    }

    public void BindStart(InstanceOptions options) => options.StartInBackground = Reader.Flag(nameof(options.StartInBackground), false);

    public void BindNetwork(InstanceOptions options)
    {
        if (Reader.Number(nameof(options.Port), 0, 0, IPEndPoint.MaxPort) is > 0 and var port && options.Port == 0)
            (options.Port, options.IsPortFromConfiguration) = (port, true);
        InstanceConnections connections = Reader.Choice(nameof(options.Connections), (InstanceConnections)(-1), "Direct or ThroughDatabase");
        options.ConfiguredConnections = Enum.IsDefined(connections) ? connections : null;
        if (Reader.OptionalText(nameof(options.Address)) is not { } text)
            return;
        // A stale value would make this instance unreachable, and a forwarded address is indistinguishable from one.
        if (IPAddress.TryParse(text, out IPAddress? address) && (address.Equals(options.Address) || IsOwnNetworkAddress(address)))
            options.Address ??= address;
        else
            Reader.AddProblem($"{Name}:Address is \"{text}\", which is not a non-loopback IP address of this machine. Set any other address in code.");
    }

    /// <summary>Logs the invalid values, and the keys that match no client option or bound option.</summary>
    public void LogProblems(ILogger log)
    {
        BindClient(new());
        // This read marks the keys as known. The silo reports an unusable key file.
        _ = new ConfiguredSecretOptions(Reader);
        Reader.CheckForUnknownKeys();
        foreach (string problem in Reader.Problems)
            InstanceLogMessages.SettingIgnored(log, problem);
    }

    private static bool IsOwnNetworkAddress(IPAddress address)
    {
        try
        {
            return !IPAddress.IsLoopback(address) && NetworkInterface.GetAllNetworkInterfaces()
                .SelectMany(adapter => adapter.GetIPProperties().UnicastAddresses).Any(own => own.Address.Equals(address));
        }
        catch (NetworkInformationException)
        {
            // Some sandboxes hide the network interfaces. The caller logs that the address is ignored.
            return false;
        }
    }
}
