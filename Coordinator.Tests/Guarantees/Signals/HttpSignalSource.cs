using System.Globalization;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>A process that serves the HTTP API.</summary>
internal sealed class HttpSignalSource(string url) : ISignalSource
{
    private const string SpareServers = "coordinator_spare_servers ";

    private static readonly HttpClient Http = new();

    public string Name => url;

    public async Task<bool> IsHealthyAsync(CancellationToken timeout) => await SendAsync(HttpMethod.Get, "/health/ready", timeout) is not null;

    public async Task<bool> ServesAsync(CancellationToken timeout) => await SendAsync(HttpMethod.Put, "/v1/config/shop/signals", timeout) is not null;

    /// <summary>Returns the page that Prometheus scrapes, or null if the process does not respond.</summary>
    public Task<string?> ReadMetricsAsync(CancellationToken timeout) => SendAsync(HttpMethod.Get, "/metrics", timeout);

    /// <summary>Returns the metric for spare servers, or null if the process does not respond.</summary>
    public async Task<int?> ReadSpareServersAsync(CancellationToken timeout)
    {
        if (await ReadMetricsAsync(timeout) is not { } metrics)
            return null;
        string line = Assert.Single(metrics.Split('\n'), line => line.StartsWith(SpareServers, StringComparison.Ordinal));
        return int.Parse(line[SpareServers.Length..], CultureInfo.InvariantCulture);
    }

    /// <returns>The body of a successful response, or otherwise null.</returns>
    private async Task<string?> SendAsync(HttpMethod method, string path, CancellationToken timeout)
    {
        using HttpRequestMessage request = new(method, url + path) { Content = method == HttpMethod.Put ? new StringContent("written") : null };
        try
        {
            using HttpResponseMessage response = await Http.SendAsync(request, timeout);
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(timeout) : null;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or System.Net.Sockets.SocketException)
        {
            return null;
        }
    }
}
