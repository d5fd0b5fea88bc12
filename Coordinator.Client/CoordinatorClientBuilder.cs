using System.Net.WebSockets;
using Microsoft.Extensions.Logging;

namespace Coordinator.Client;

/// <summary>
/// Builds a <see cref="CoordinatorClient"/> with a fluent API. The methods set the corresponding properties of
/// <see cref="CoordinatorClientOptions"/>.
/// </summary>
/// <example>
/// <code>
/// await using CoordinatorClient client = new CoordinatorClientBuilder()
///     .AddEndpoint("http://127.0.0.1:7400")
///     .WithSessionTtl(TimeSpan.FromSeconds(30))
///     .Build();
/// </code>
/// </example>
public sealed class CoordinatorClientBuilder
{
    private readonly CoordinatorClientOptions _options = new();

    /// <summary>Adds a server address to <see cref="CoordinatorClientOptions.Endpoints"/>.</summary>
    /// <param name="endpoint">The HTTP or HTTPS address of a server.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder AddEndpoint(string endpoint)
    {
        _options.Endpoints.Add(endpoint);
        return this;
    }

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.SessionTtl"/>, the time for which the cluster retains the client's
    /// locks without a keep-alive.
    /// </summary>
    /// <param name="ttl">The time to live, from 0.5 seconds to one day. The default is 10 seconds.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithSessionTtl(TimeSpan ttl) => With(options => options.SessionTtl = ttl);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.RequestTimeout"/>, the maximum duration of a read or write.
    /// </summary>
    /// <param name="timeout">
    /// The timeout, which must be positive and at most one day. The default is 10 seconds.
    /// </param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithRequestTimeout(TimeSpan timeout) => With(options => options.RequestTimeout = timeout);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.ClientName"/>, which identifies the client in session listings.
    /// </summary>
    /// <param name="name">The name, which can be at most 1 KiB long.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithClientName(string name) => With(options => options.ClientName = name);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.TimeProvider"/>, which the client uses for deadlines and timers.
    /// </summary>
    /// <param name="time">The time provider.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithTimeProvider(TimeProvider time) => With(options => options.TimeProvider = time);

    /// <summary>Sets <see cref="CoordinatorClientOptions.LoggerFactory"/>, which creates the client's logger.</summary>
    /// <param name="loggers">The logger factory.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithLoggerFactory(ILoggerFactory loggers) =>
        With(options => options.LoggerFactory = loggers);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.CertificateAuthority"/>, which replaces the system trust store for
    /// HTTPS connections.
    /// </summary>
    /// <param name="file">The path of a PEM file that contains the trusted certificate authorities.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithCertificateAuthority(string file) =>
        With(options => options.CertificateAuthority = file);

    /// <summary>Sets <see cref="CoordinatorClientOptions.Token"/>, which authenticates the client.</summary>
    /// <param name="token">The access token.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithToken(string token) => With(options => options.Token = token);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.TokenProvider"/>, which supplies an access token before each
    /// connection.
    /// </summary>
    /// <param name="provider">A function that returns the current access token.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithTokenProvider(Func<CancellationToken, Task<string>> provider) =>
        With(options => options.TokenProvider = provider);

    /// <summary>
    /// Sets <see cref="CoordinatorClientOptions.ConfigureWebSocket"/>, which configures certificates, headers or a
    /// proxy.
    /// </summary>
    /// <param name="configure">A callback that runs before each connection.</param>
    /// <returns>This builder.</returns>
    public CoordinatorClientBuilder WithWebSocket(Action<ClientWebSocketOptions> configure) =>
        With(options => options.ConfigureWebSocket = configure);

    /// <summary>Sets any option, including options that have no builder method.</summary>
    /// <param name="configure">A callback that modifies the options.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="configure"/> is <see langword="null"/>.</exception>
    public CoordinatorClientBuilder With(Action<CoordinatorClientOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        configure(_options);
        return this;
    }

    /// <summary>
    /// Creates a client, which connects on its first request. You can call this method more than once.
    /// </summary>
    /// <returns>The new client.</returns>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public CoordinatorClient Build() => new(_options);
}
