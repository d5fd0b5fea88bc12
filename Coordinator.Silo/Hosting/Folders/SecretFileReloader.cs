using Coordinator.Peers.Startup;
using Coordinator.Server.Access;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Periodically reloads the secret files while the silo runs. These files hold the operator token, the encryption keys
/// and the cluster secrets.
/// </summary>
/// <remarks>
/// If a file is missing or invalid, the previous secret stays in effect and the problem is logged once. If a file is
/// written in several steps, each valid intermediate state takes effect.
/// </remarks>
/// <param name="options">The options at startup.</param>
/// <param name="take">A callback that receives the complete updated options. Calls do not overlap.</param>
internal sealed class SecretFileReloader(CoordinatorOptions options, Action<CoordinatorOptions> take, ILogger logger, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly SecretFile[] _files = [.. FilesOf(options)];
    private CoordinatorOptions _options = options;
    private Task _running = Task.CompletedTask;

    public void Start() => _running = Task.Run(RunAsync);

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
    }

    internal void Check()
    {
        foreach (SecretFile file in _files)
        {
            try
            {
                CoordinatorOptions renewed = file.Read(_options);
                file.Problem = null;
                if (renewed == _options)
                    continue;
                _options = renewed;
                take(renewed);
                logger.SecretTaken(file.Path);
            }
            catch (Exception e) when (e is StartupException or FormatException or IOException or UnauthorizedAccessException)
            {
                // Log a problem only when two consecutive checks find it, because the first check may have read a
                // partially written file.
                if (file.Problem == e.Message && !file.IsReported)
                    logger.SecretRefused(file.Path, e.Message);
                file.IsReported = file.Problem == e.Message;
                file.Problem = e.Message;
            }
        }
    }

    private async Task RunAsync()
    {
        try
        {
            for (; ; await Task.Delay(Interval, time, _stopping.Token))
                Check();
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The silo is stopping.
        }
    }

    /// <summary>
    /// Lists the secret files to reload, each with a function that applies the file to the options. The function leaves
    /// the options unchanged if the file has not changed.
    /// </summary>
    private static IEnumerable<SecretFile> FilesOf(CoordinatorOptions options)
    {
        if (options.OperatorTokenPath is { } token)
            yield return new SecretFile(token, now => now with { OperatorToken = OperatorTokenFile.Read(token) });
        if (options.SecretKeyPath is { } keys)
        {
            yield return new SecretFile(keys, now => SecretKeyFile.Read(keys) is var read && AreSame(read, now.SecretKeys)
                ? now
                : now with { SecretKeys = read });
        }
        if (options.Cluster is { SecretPath: { } secret })
        {
            yield return new SecretFile(secret, now => Read(secret) is var read && read.IsSameAs(now.Cluster!.Secret)
                ? now
                : now with { Cluster = now.Cluster with { Secret = read } });
        }
        if (options.Cluster is { AcceptedSecretPath: { } accepted })
        {
            yield return new SecretFile(accepted, now => Read(accepted) is var read && read.IsSameAs(now.Cluster!.AcceptedSecret)
                ? now : now with { Cluster = now.Cluster with { AcceptedSecret = read } });
        }
    }

    private static bool AreSame(IReadOnlyList<ReadOnlyMemory<byte>> some, IReadOnlyList<ReadOnlyMemory<byte>> others) =>
        some.Count == others.Count && some.Zip(others).All(pair => pair.First.Span.SequenceEqual(pair.Second.Span));

    private static ClusterSecret Read(string path) => ClusterSecret.OfFile(path) is { IsShort: false } secret
        ? secret : throw new FormatException("the secret is too short.");

    private sealed class SecretFile(string path, Func<CoordinatorOptions, CoordinatorOptions> read)
    {
        public string Path => path;

        public Func<CoordinatorOptions, CoordinatorOptions> Read => read;

        public string? Problem { get; set; }

        public bool IsReported { get; set; }
    }
}
