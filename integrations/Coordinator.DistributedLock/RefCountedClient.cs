using Coordinator.Client;

namespace Coordinator.DistributedLock;

/// <summary>
/// A reference-counted client that all providers for one address share, because an application might create a new
/// provider for each use. The client is disposed only when the last provider is disposed, so disposing one provider
/// does not release the locks of the other providers. This class is thread-safe.
/// </summary>
internal sealed class RefCountedClient : IAsyncDisposable, IDisposable
{
    private static readonly Lock Gate = new();
    private static readonly Dictionary<string, RefCountedClient> ByAddress = [];

    private readonly string _address;
    private int _users;

    private RefCountedClient(string address)
    {
        _address = address;
        Client = new CoordinatorClient(address);
    }

    public CoordinatorClient Client { get; }

    /// <summary>Returns the shared client for an endpoint. The caller must dispose the result exactly once.</summary>
    public static RefCountedClient Of(string endpoint)
    {
        // Normalize the address, so that different spellings share one client.
        string address = Uri.TryCreate(endpoint, UriKind.Absolute, out Uri? uri) ? uri.AbsoluteUri.TrimEnd('/') : endpoint;
        lock (Gate)
        {
            if (!ByAddress.TryGetValue(address, out RefCountedClient? shared))
                ByAddress.Add(address, shared = new RefCountedClient(address));
            shared._users++;
            return shared;
        }
    }

    public ValueTask DisposeAsync() => IsLast() ? Client.DisposeAsync() : ValueTask.CompletedTask;

    public void Dispose()
    {
        if (IsLast())
            Client.Dispose();
    }

    private bool IsLast()
    {
        lock (Gate)
            return --_users == 0 && ByAddress.Remove(_address);
    }
}
