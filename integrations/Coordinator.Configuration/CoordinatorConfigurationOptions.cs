using Coordinator.Client;
using Coordinator.Contracts;
using Microsoft.Extensions.Logging;

namespace Coordinator.Configuration;

/// <summary>Options that control how settings are read from Coordinator.</summary>
public sealed class CoordinatorConfigurationOptions
{
    internal const string DefaultClientSection = "Coordinator";

    private TimeSpan? _startTimeout;

    /// <summary>
    /// Gets or sets the name of the configuration section that configures the connection to Coordinator. The section is
    /// read from the configuration sources that were added before the Coordinator source.
    /// </summary>
    /// <remarks>
    /// The section can set any option of <see cref="CoordinatorClientOptions"/> by name, such as
    /// "Coordinator:Endpoints".
    /// </remarks>
    /// <value>The default is "Coordinator".</value>
    public string ClientSection { get; set; } = DefaultClientSection;

    /// <summary>
    /// Gets or sets a delegate that configures the client after <see cref="ClientSection"/> has been applied.
    /// </summary>
    /// <value>The default is <see langword="null"/>.</value>
    public Action<CoordinatorClientOptions>? ConfigureClient { get; set; }

    /// <summary>
    /// Gets or sets a value indicating whether the application starts even if the settings cannot be read from
    /// Coordinator in time. The settings are then loaded as soon as they become available.
    /// </summary>
    /// <value>The default is <see langword="false"/>.</value>
    public bool Optional { get; set; }

    /// <summary>Gets or sets how long startup waits for the settings.</summary>
    /// <remarks>
    /// If the application hosts Coordinator, the timeout limits the wait for an unavailable or unresponsive database. A
    /// read that keeps receiving data can take longer.
    /// </remarks>
    /// <value>
    /// From 0.1 seconds to 1 hour. The default is 15 seconds, or 3 seconds if a valid <see cref="CacheFile"/> exists to
    /// start from.
    /// </value>
    public TimeSpan StartTimeout
    {
        get => _startTimeout ?? TimeSpan.FromSeconds(15);
        set => _startTimeout = value;
    }

    /// <summary>The startup timeout that applies when <see cref="CacheFile"/> contains valid cached settings.</summary>
    internal TimeSpan StartTimeoutWithCopy => _startTimeout ?? TimeSpan.FromSeconds(3);

    /// <summary>
    /// Gets or sets the path of a file that caches the latest settings, so that the application can start while
    /// Coordinator is unavailable.
    /// </summary>
    /// <remarks>
    /// The file is readable only by its owner. Secrets and passwords are encrypted with the key of an application that
    /// hosts Coordinator, or else with a generated key in a file whose path is this one followed by <c>.key</c>. If
    /// several sources of one configuration have the same path, each source after the first writes its own file in the
    /// same folder.
    /// </remarks>
    /// <value>The default is <see langword="null"/>, which disables the local copy.</value>
    public string? CacheFile { get; set; }

    /// <summary>Gets or sets the logger factory for errors and warnings.</summary>
    /// <value>
    /// The default is <see langword="null"/>, which uses the logging of the host that is built with this configuration.
    /// Before the host is built, or without a host, messages are written to standard error.
    /// </value>
    public ILoggerFactory? LoggerFactory { get; set; }

    internal void Check()
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(ClientSection);
        if (StartTimeout < TimeSpan.FromMilliseconds(100) || StartTimeout > TimeSpan.FromHours(1))
        {
            throw new ArgumentOutOfRangeException(
                nameof(StartTimeout), DurationFormat.Of(StartTimeout), $"{nameof(StartTimeout)} must be between 0.1 s and 1 hour.");
        }
        if (CacheFile is not null && string.IsNullOrWhiteSpace(CacheFile))
            throw new ArgumentException($"{nameof(CacheFile)} must be a file path or null, but is empty.");
    }
}
