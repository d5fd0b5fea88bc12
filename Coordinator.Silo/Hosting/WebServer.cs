using System.Net;
using System.Net.Sockets;
using Coordinator.Contracts;
using Coordinator.Installation;
using Coordinator.Silo.Hosts;
using Coordinator.Silo.Http;
using Coordinator.Silo.Telemetry;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Hosting.WindowsServices;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Logging.EventLog;
using Microsoft.Extensions.Options;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// The HTTP server of the silo. It listens before anything else is started, so that a taken port is found out first;
/// until <see cref="Serve"/> it says that it is alive, and that it is not ready.
/// </summary>
internal sealed class WebServer : IAsyncDisposable
{
    private static readonly TimeSpan CollectorPatience = TimeSpan.FromSeconds(2);

    private readonly WebApplication _app;
    private readonly IPEndPoint _endpoint;
    private readonly CertificateOptions? _certificateOptions;
    private volatile RequestDelegate _pipeline;

    public WebServer(IConfiguration configuration, CoordinatorOptions options)
    {
        _endpoint = options.Listen;
        _certificateOptions = options.Certificate;
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(
            new WebApplicationOptions { ContentRootPath = AppContext.BaseDirectory });
        ConfigureLogging(builder.Logging, configuration);
        // Otherwise its libraries are not even loaded.
        if (Otlp.SendsAny)
            builder.AddOtlpExport(Otlp, options.Groups * options.Peers);
        builder.Services.AddSingleton(Warnings);

        // The signals are the process's own affair: see StopSignals.
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.Services.AddCoordinatorHttp(http =>
        {
            http.AllowedHosts = options.AllowedHosts;
            http.AllowedOrigins = options.AllowedOrigins;
            http.RequireAuthentication = options.RequireAuthentication;
            http.OperatorToken = options.OperatorToken;
            http.Jwt = options.Jwt;
            http.RequestsPerSecondMax = options.RequestsPerSecond;
            http.SecretKeys = options.SecretKeys;
            http.SecretPrefixes = options.SecretPrefixes;
            http.CheckedPrefixes = options.CheckedPrefixes;
        });
        builder.WebHost.UseKestrelCore().UseSockets().ConfigureKestrel(ConfigureKestrel);
        _app = builder.Build();
        _pipeline = Build(app =>
        {
            // Whoever waits for the silo to be ready asks many times a second.
            app.Use(next => context =>
            {
                HttpSpans.LeaveOut();
                return next(context);
            });
            app.UseCoordinatorGuards();
            app.MapStarting();
        });
        _app.Run(context => _pipeline(context));
    }

    /// <summary>Where metrics, traces and logs are sent.</summary>
    public OtlpSettings Otlp { get; } = OtlpSettings.OfProcess();

    /// <summary>Shown by /v1/status.</summary>
    public SiloWarnings Warnings { get; } = new();

    /// <summary>Whether the log is made for people, and not for a program, which wants an entry in each line.</summary>
    public bool IsLogForPeople =>
        ConsoleFormatterNames.Simple.Equals(
            _app.Services.GetRequiredService<IOptions<ConsoleLoggerOptions>>().Value.FormatterName, StringComparison.OrdinalIgnoreCase);

    public ILoggerFactory Loggers => _app.Services.GetRequiredService<ILoggerFactory>();

    /// <summary>After <see cref="StartAsync"/>; null: there is none.</summary>
    public ServerCertificate? Certificate { get; private set; }

    /// <summary>As it is after <see cref="StartAsync"/>: with the port that port 0 has become.</summary>
    public Uri Address => new(
        _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.First());

    /// <exception cref="StartupException">The address cannot be had, or the certificate not be used.</exception>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (_certificateOptions is not null)
                Certificate = new ServerCertificate(_certificateOptions, Loggers.CreateLogger("Coordinator"), TimeProvider.System);
            await _app.StartAsync(cancellationToken);
        }
        catch (CertificateException e)
        {
            throw new StartupException(ExitCode.BadOptions, e.Message, e);
        }
        catch (IOException e) when (e.InnerException is AddressInUseException)
        {
            throw new StartupException(
                ExitCode.AddressUnavailable,
                $"Port {_endpoint.Port} of {_endpoint.Address} is taken by another program. Stop that one, or choose another "
                + $"port, for instance --listen http://{_endpoint.Address}:{(_endpoint.Port % 65535) + 1} (option Coordinator:Listen).",
                e);
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            throw new StartupException(
                ExitCode.AddressUnavailable,
                $"The address {_endpoint} cannot be listened on: {e.Message}. Choose another with --listen (option Coordinator:Listen).",
                e);
        }
    }

    /// <summary>From here on requests go through the pipeline that <paramref name="configure"/> makes.</summary>
    public void Serve(Action<IApplicationBuilder> configure) => _pipeline = Build(configure);

    /// <summary>For what comes from now on.</summary>
    public void RenewSecrets(CoordinatorOptions options)
    {
        HttpInterfaceOptions http = _app.Services.GetRequiredService<IOptions<HttpInterfaceOptions>>().Value;
        (http.OperatorToken, http.SecretKeys) = (options.OperatorToken, options.SecretKeys);
    }

    /// <summary>Lets open requests end for as long as <paramref name="patience"/>, then cuts them off.</summary>
    public async Task StopAsync(TimeSpan patience)
    {
        using CancellationTokenSource cut = new(patience);
        await _app.StopAsync(cut.Token);
    }

    /// <summary>What is left of metrics, traces and logs is sent now; a collector that hangs does not keep the process.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Otlp.SendsAny)
        {
            await _app.DisposeAsync();
            return;
        }
        // The exporters block their callers.
        Task disposing = Task.Run(() => _app.DisposeAsync().AsTask());
        if (await Task.WhenAny(disposing, Task.Delay(CollectorPatience)) == disposing)
            await disposing;
    }

    private RequestDelegate Build(Action<IApplicationBuilder> configure)
    {
        IApplicationBuilder builder = ((IApplicationBuilder)_app).New();
        configure(builder);
        return builder.Build();
    }

    private void ConfigureKestrel(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxRequestBodySize = Limits.RequestBytesMax;
        kestrel.Limits.MaxRequestLineSize = 16 * 1024; // A name of 1 KiB, percent-encoded, and a query with another.
        kestrel.Limits.MaxRequestHeadersTotalSize = 32 * 1024;
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
        kestrel.Listen(_endpoint, listen =>
        {
            listen.Protocols = HttpProtocols.Http1;
            if (_certificateOptions is not null)
                TlsListener.Use(listen, () => Certificate!, _certificateOptions.AcceptsPlaintext, _certificateOptions.ClientAuthority);
        });
    }

    private static void ConfigureLogging(ILoggingBuilder logging, IConfiguration configuration)
    {
        logging.SetMinimumLevel(LogLevel.Information);
        logging.AddFilter("Microsoft", LogLevel.Warning);
        logging.AddFilter("Npgsql", LogLevel.Warning);
        logging.AddFilter("Orleans", LogLevel.Warning);
        logging.AddFilter("Polly", LogLevel.Error); // Each try of Orleans' placement, and again what came of it.

        // Of each grain service Orleans tells by the service's name that it starts and stops; and of each start that it would
        // rather have a server's heaps, which the project's settings are against.
        logging.AddFilter("Coordinator.Grains.Orleans.PeersHereService", LogLevel.Warning);
        logging.AddFilter("Orleans.Runtime.Silo", LogLevel.Error);
        // Its first look takes the time since the machine's start for the time since its last one.
        logging.AddFilter("Orleans.Runtime.Watchdog", LogLevel.Error);

        // Failed starts are told to the person in a sentence of their own.
        logging.AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.None);
        logging.AddConfiguration(LoggingSettings.Read(configuration));

        // Before the console's own: the configuration has the last word. systemd's journal adds the time, and reads the level.
        logging.Services.Configure<ConsoleLoggerOptions>(console =>
            console.FormatterName = SystemdHelpers.IsSystemdService() ? ConsoleFormatterNames.Systemd : ConsoleFormatterNames.Simple);
        logging.Services.Configure<SimpleConsoleFormatterOptions>(console =>
        {
            console.SingleLine = true;
            console.TimestampFormat = "HH:mm:ss ";
        });
        logging.Services.Configure<JsonConsoleFormatterOptions>(console =>
        {
            console.UseUtcTimestamp = true;
            console.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
        });
        logging.AddConsole();
        if (OperatingSystem.IsWindows() && WindowsServiceHelpers.IsWindowsService())
            logging.AddEventLog(new EventLogSettings { SourceName = "Coordinator" });
    }
}
