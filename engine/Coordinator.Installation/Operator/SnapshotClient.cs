using System.Net;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Client.Connection;

namespace Coordinator.Installation.Operator;

/// <summary>
/// Fetches snapshots from a silo over HTTP. A silo that sends nothing for too long counts as gone.
/// </summary>
internal sealed class SnapshotClient : IDisposable
{
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(100);

    private readonly HttpClient _http;
    private readonly Uri _silo;

    /// <param name="options">Whom to trust, and the access token.</param>
    /// <exception cref="StartupException">It is no such URL, or the authority's file cannot be used.</exception>
    public SnapshotClient(string url, CoordinatorClientOptions options)
    {
        _silo = SiloUrl.Parse(url);
        try
        {
            _http = SiloHttp.Open(options);
        }
        catch (Exception e) when (e is IOException or ArgumentException)
        {
            throw new StartupException(ExitCode.BadOptions, e.Message, e);
        }
    }

    public void Dispose() => _http.Dispose();

    /// <exception cref="StartupException">The silo does not answer.</exception>
    public Task<int> CountGroupsAsync(CancellationToken stopping) => AskAsync("/v1/status", waits: false, async (response, silence) =>
    {
        using JsonDocument status = await JsonDocument.ParseAsync(
            await response.Content.ReadAsStreamAsync(silence.Token), cancellationToken: silence.Token);
        return status.RootElement.GetProperty("groups").GetArrayLength();
    }, stopping);

    /// <param name="waits">Whether to wait while the silo sends another snapshot; otherwise that is an error.</param>
    /// <exception cref="StartupException">The silo has not sent it.</exception>
    public Task FetchAsync(int group, Stream to, bool waits, CancellationToken stopping) => AskAsync(
        $"/v1/groups/{group}/snapshot", waits, async (response, silence) =>
        {
            await using Stream body = await response.Content.ReadAsStreamAsync(silence.Token);
            byte[] piece = new byte[64 * 1024];
            while (await body.ReadAsync(piece, silence.Token) is int count and > 0)
            {
                silence.CancelAfter(Silence);
                await to.WriteAsync(piece.AsMemory(0, count), stopping);
            }
            return true;
        }, stopping);

    private async Task<T> AskAsync<T>(
        string path, bool waits, Func<HttpResponseMessage, CancellationTokenSource, Task<T>> read, CancellationToken stopping)
    {
        var from = new Uri(_silo, path);
        using var silence = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        silence.CancelAfter(Silence);
        try
        {
            while (true)
            {
                using HttpResponseMessage response = await _http.GetAsync(from, HttpCompletionOption.ResponseHeadersRead, silence.Token);
                if (response.IsSuccessStatusCode)
                    return await read(response, silence);
                if (!waits || response.StatusCode != HttpStatusCode.TooManyRequests)
                {
                    string problem = await response.Content.ReadAsStringAsync(silence.Token);
                    throw new StartupException(ExitCode.Failed, $"{from} refused: {ReasonOf(problem) ?? response.StatusCode.ToString()}");
                }
                await Task.Delay(AskAgain, silence.Token);
            }
        }
        catch (OperationCanceledException e) when (!stopping.IsCancellationRequested)
        {
            throw new StartupException(ExitCode.Failed, $"{from} has sent nothing for {Silence.TotalSeconds:0} s.", e);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException or KeyNotFoundException
            or InvalidOperationException)
        {
            throw new StartupException(ExitCode.Failed, $"The snapshot cannot be had from {from}: {e.Message}", e);
        }
    }

    /// <summary>The detail of the problem that the silo has answered; null: the answer is none.</summary>
    private static string? ReasonOf(string problem)
    {
        try
        {
            using JsonDocument json = JsonDocument.Parse(problem);
            return $"{json.RootElement.GetProperty("code").GetString()}: {json.RootElement.GetProperty("detail").GetString()}";
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            return null;
        }
    }
}
