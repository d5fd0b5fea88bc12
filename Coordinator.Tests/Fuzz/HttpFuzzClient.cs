using System.Net;
using System.Net.Sockets;
using Coordinator.Tests.Server;

namespace Coordinator.Tests.Fuzz;

/// <summary>A client that sends fuzzed HTTP requests one at a time and checks the responses.</summary>
internal sealed class HttpFuzzClient(FuzzTarget target) : IDisposable
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(30);
    // How long the client waits for a response before it closes its sending side of the connection. Kestrel sends no
    // response after the sending side is closed.
    private static readonly TimeSpan ResponseTime = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(50);

    private TcpClient? _tcp;
    private HttpResponseReader? _reader;

    public void Dispose() => _tcp?.Dispose();

    public async Task RunAsync(HttpCase sent, FuzzCounts counts)
    {
        if (!target.Spares(sent.Text))
            return;
        if (sent.Framed)
        {
            // A server can close a connection after any response. If the connection was closed, retry on a new one.
            bool reused = _tcp is not null;
            if (!await RequestAsync(sent, reused, counts))
                await RequestAsync(sent, reused: false, counts);
        }
        else
        {
            await BreakAsync(sent, counts);
        }
    }

    /// <summary>
    /// Sends one complete request, possibly on a reused connection, and expects exactly one response.
    /// </summary>
    /// <returns>
    /// <see langword="false"/> if the connection was <paramref name="reused"/> and had already been closed.
    /// </returns>
    private async Task<bool> RequestAsync(HttpCase sent, bool reused, FuzzCounts counts)
    {
        await ConnectAsync();
        using CancellationTokenSource deadline = new(sent.MayWait ? WaitTimeout : ResponseTimeout);
        Task sending = SendAsync(_tcp!, sent.Bytes);
        try
        {
            HttpReply? response = await _reader!.ReadAsync(sent.IsHead, deadline.Token);
            if (response is null && reused)
            {
                Drop();
                return false;
            }
            if (response is null)
                throw new FuzzFinding("The connection was closed without a response.");
            FuzzRules.Check(response, sent.IsHead);
            counts.Count(response);
            await sending;
            if (Closes(response))
                Drop();
        }
        catch (OperationCanceledException) when (sent.MayWait)
        {
            counts.LeftWaiting();
            Drop();
        }
        catch (OperationCanceledException)
        {
            throw new FuzzFinding($"No response within {ResponseTimeout.TotalSeconds} s.");
        }
        catch (EndOfStreamException e)
        {
            throw new FuzzFinding(e.Message);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            // A server that rejects a large body before receiving all of it resets the connection.
            Drop();
            if (reused)
                return false;
            if (sent.Bytes.Length < 32 * 1024)
                throw new FuzzFinding($"The connection was reset without a response: {e.Message}");
            counts.Closed();
        }
        return true;
    }

    /// <summary>Sends a malformed request. A response is optional, but the server must close the connection.</summary>
    private async Task BreakAsync(HttpCase sent, FuzzCounts counts)
    {
        using TcpClient tcp = await target.ConnectAsync();
        HttpResponseReader reader = new(tcp.GetStream());
        using CancellationTokenSource deadline = new(sent.MayWait ? WaitTimeout : ResponseTimeout);
        Task sending = SendAsync(tcp, sent.Bytes);
        bool hasEnded = false;
        void SendNoMore()
        {
            Volatile.Write(ref hasEnded, true);
            End(tcp);
        }
        using Timer end = new(_ => SendNoMore(), null, sent.Stalls ? Timeout.InfiniteTimeSpan : ResponseTime, Timeout.InfiniteTimeSpan);
        try
        {
            while (await reader.ReadAsync(sent.IsHead, deadline.Token) is { } response)
            {
                FuzzRules.Check(response, sent.IsHead);
                counts.Count(response);
                if (response.Status == HttpStatusCode.SwitchingProtocols)
                    return;
                SendNoMore();
            }
            await sending;
            counts.Closed();
        }
        catch (OperationCanceledException) when (sent.MayWait)
        {
            counts.LeftWaiting();
        }
        catch (OperationCanceledException)
        {
            throw new FuzzFinding($"The connection is still open after {ResponseTimeout.TotalSeconds} s.");
        }
        // Kestrel also aborts a response if the client has closed its sending side.
        catch (EndOfStreamException e) when (!Volatile.Read(ref hasEnded))
        {
            throw new FuzzFinding(e.Message);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            counts.Closed();
        }
    }

    /// <summary>Closes the sending side of the connection.</summary>
    private static void End(TcpClient tcp)
    {
        try
        {
            tcp.Client?.Shutdown(SocketShutdown.Send);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The server closed the connection first.
        }
    }

    private static async Task SendAsync(TcpClient tcp, byte[] bytes)
    {
        try
        {
            await tcp.GetStream().WriteAsync(bytes);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The server rejected the request before it was fully sent. The reading side handles any response.
        }
    }

    private async Task ConnectAsync()
    {
        if (_tcp is not null)
            return;
        _tcp = await target.ConnectAsync();
        _reader = new HttpResponseReader(_tcp.GetStream());
    }

    private void Drop()
    {
        _tcp?.Dispose();
        _tcp = null;
    }

    private static bool Closes(HttpReply response) =>
        response.Status == HttpStatusCode.SwitchingProtocols
        || response.Headers.GetValueOrDefault("Connection", "").Contains("close", StringComparison.OrdinalIgnoreCase);
}
