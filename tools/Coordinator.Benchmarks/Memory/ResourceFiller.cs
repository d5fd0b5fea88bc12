using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Coordinator.Benchmarks.Compare;
using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Benchmarks.Memory;

/// <summary>Adds resources to a process until it rejects them. Connections stay open until disposal.</summary>
/// <param name="uploads">The number of large request bodies that are sent at the same time.</param>
internal sealed class ResourceFiller(string address, int uploads) : IAsyncDisposable
{
    public const string Connections = "connections";
    public const string OwnLocks = "own-locks";
    public const string PastGrants = "past-grants";

    private const string Listings = "listings";
    private const string Stalled = "stalled";
    private const string Mixed = "mixed";
    private const int PerSession = 1000;
    private const int ValueBytes = 1000 * 1024;

    /// <summary>Stands for a connection that the process rejected or closed.</summary>
    private const ErrorCode ConnectionRejected = (ErrorCode)(-1);

    /// <summary>How many rejections in a row that allow a retry end a worker.</summary>
    private const int MaxRetries = 25;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly long TtlUs = (long)TimeSpan.FromHours(1).TotalMicroseconds;
    private static readonly string Padding = new('x', 1000);
    private static readonly byte[][] LargeBodies =
    [
        TransactionOf(string.Join(',', Enumerable.Repeat("{}", 500_000))),
        TransactionOf($$"""{"put":"bodies","value":"{{new string('x', ValueBytes)}}"}"""),
    ];

    private readonly HttpClient _http = new() { Timeout = TimeSpan.FromMinutes(20) };
    private readonly ConcurrentQueue<WireConnection> _connections = [];

    /// <summary>Adds one item, and returns the error code or <see cref="ErrorCode.Ok"/>.</summary>
    private delegate Task<ErrorCode> AddOne(long number);

    public static IReadOnlyList<string> Resources { get; } =
    [
        "locks", "long-names", "leases", "sessions", "waits", "keys", "values", "watches", Connections, "bodies", Listings, Stalled, OwnLocks, PastGrants,
        Mixed,
    ];

    public async Task<FillResult[]> FillAsync(string resource) => resource == Mixed
        ? await Task.WhenAll(Resources.Except([Mixed, Listings, Stalled, OwnLocks, PastGrants]).Select(FillAndPrintAsync))
        : [await FillAndPrintAsync(resource)];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_connections.Select(connection => connection.DisposeAsync().AsTask()));
        _http.Dispose();
    }

    private async Task<FillResult> FillAndPrintAsync(string resource)
    {
        FillResult result = await FillOneAsync(resource);
        Console.WriteLine($"  {result.Accepted,9:N0} {resource}, then {result.Rejection}");
        return result;
    }

    private async Task<FillResult> FillOneAsync(string resource)
    {
        if (resource == OwnLocks)
            return await FillOwnLocksAsync();
        if (resource == PastGrants)
            return await FillPastGrantsAsync();
        if (resource == Listings)
            return await ListAsync();
        if (resource == Stalled)
            return await ReplaceUnsentValuesAsync();

        WireConnection wire = await ConnectAsync();
        (int workers, AddOne add) = resource switch
        {
            "locks" => (200, InSessions(wire, number => new AcquireLock { Name = $"locks/{number}" })),
            "long-names" => (100, InSessions(wire, number => new AcquireLock { Name = $"{Padding}{number}", Label = Padding, TraceId = Padding })),
            "leases" => (100, number => ExecuteAsync(wire, new() { AcquireLease = new() { Name = $"{Padding}{number}", Owner = Padding, TtlUs = TtlUs } })),
            "sessions" => (100, _ => ExecuteAsync(wire, NewSession())),
            "waits" => (4, await WaitsAsync(wire)),
            "keys" => (100, number => ExecuteAsync(wire, new() { PutConfig = new() { Key = $"keys/{number}", Value = RandomBytes(100) } })),
            "values" => (16, PutValueAsync),
            "watches" => (100, Watches()),
            Connections => (20, _ => TryConnectAsync()),
            _ => ((int, AddOne))(uploads, SendLargeBodyAsync),
        };
        return await RunAsync(resource, workers, add);
    }

    private static async Task<FillResult> RunAsync(string resource, int workers, AddOne add)
    {
        long next = 0, accepted = 0;
        ErrorCode[] rejections = await Task.WhenAll(Enumerable.Range(0, workers).Select(async _ =>
        {
            for (int retries = 0; ;)
            {
                ErrorCode code = await add(Interlocked.Increment(ref next));
                if (code == ErrorCode.Ok)
                {
                    Interlocked.Increment(ref accepted);
                    retries = 0;
                }
                else if (code is ErrorCode.Overloaded or ErrorCode.NoQuorum or ErrorCode.OutcomeUnknown && ++retries < MaxRetries)
                {
                    await Task.Delay(RetryDelay);
                }
                else
                {
                    return code;
                }
            }
        }));
        return rejections.Contains(ErrorCode.Internal)
            ? throw new InvalidOperationException($"A request for {resource} failed with an internal error.")
            : new FillResult(resource, accepted, string.Join(" or ", rejections.Distinct().Select(NameOf)));
    }

    private static string NameOf(ErrorCode code) => code == ConnectionRejected ? "a rejected connection" : code.ToString();

    private async Task<FillResult> FillOwnLocksAsync()
    {
        using HttpResponseMessage response = await _http.PostAsync(new Uri(new Uri(address), "/locks"), content: null);
        string[] words = (await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync()).Split(' ');
        return new FillResult(OwnLocks, long.Parse(words[0], CultureInfo.InvariantCulture), words[1]);
    }

    /// <summary>Acquires and releases locks with long names. A process must never reject these.</summary>
    private async Task<FillResult> FillPastGrantsAsync()
    {
        const int Grants = 50_000;
        await using Client.CoordinatorClient client = new(address);
        Client.AcquireOptions options = new() { Label = Padding };
        await Parallel.ForAsync(0, Grants, new ParallelOptions { MaxDegreeOfParallelism = 200 }, async (number, cancellationToken) =>
        {
            Client.LockHandle handle = await client.Locks.AcquireAsync($"{number}/{Padding}", options, cancellationToken);
            await handle.ReleaseAsync(cancellationToken);
        });
        return new FillResult(PastGrants, Grants, "no rejection");
    }

    /// <summary>Many clients list full pages at once, through each protocol. Every listing must succeed.</summary>
    /// <remarks>If this process parsed the pages of its 2,000 sockets, it would respond too late to pings.</remarks>
    private async Task<FillResult> ListAsync()
    {
        const int Clients = 2_000;
        WireConnection writer = await ConnectAsync();
        AddOne hold = InSessions(writer, number => new AcquireLock { Name = $"listed/{number}", Label = Padding[..32] });
        for (int number = 0; number < Limits.PageItemsMax; number++)
            await Task.WhenAll(hold(number), ExecuteAsync(writer, new() { PutConfig = new() { Key = $"listed/{number}", Value = RandomBytes(1000) } }));

        List<WireConnection> readers = [];
        while (readers.Count < Clients)
            readers.Add(await ConnectAsync());

        await ListAllAsync(reader => SendAsync(HttpMethod.Get, "config?prefix=listed/"));
        await ListAllAsync(reader => SendAsync(HttpMethod.Get, "locks?prefix=listed/&consistency=serializable"));
        await ListAllAsync(reader => reader.QueryAndDiscardAsync(new() { ListConfig = new() { Prefix = "listed/" } }));
        await ListAllAsync(reader => reader.QueryAndDiscardAsync(new() { ListLocks = new() { Prefix = "listed/" }, Serializable = true }));
        return new FillResult(Listings, 4 * Clients, "no rejection");

        async Task ListAllAsync(Func<WireConnection, Task<ErrorCode>> list)
        {
            if ((await Task.WhenAll(readers.Select(list))).FirstOrDefault(code => code != ErrorCode.Ok) is not ErrorCode.Ok and var error)
                throw new InvalidOperationException($"A listing failed with {error}.");
        }
    }

    /// <summary>Replaces large values while their events and transaction results wait for stalled clients.</summary>
    private async Task<FillResult> ReplaceUnsentValuesAsync()
    {
        const int Values = 500, Downloads = 24;
        using StalledReaders stalled = new(address);
        for (int number = 0; number < Values; number++)
        {
            await stalled.GetAsync($"config?watch=true&key=stalled/{number}");
            await stalled.WatchAsync($"stalled/{number}");
        }

        await PutAsync("downloaded");
        List<Task> waiting = [.. Enumerable.Range(0, Downloads).Select(_ => stalled.GetAsync("config?prefix=downloaded"))];
        for (int number = 0; number < Values; number++)
        {
            await PutAsync($"stalled/{number}");
            waiting.Add(RequireAsync(SendAsync(HttpMethod.Post, "txn", TransactionOf($$"""{"get":"stalled/{{number}}"}"""))));
            await Task.Delay(10);
            await RequireAsync(SendAsync(HttpMethod.Delete, $"config/stalled/{number}"));
        }

        await Task.WhenAll(waiting);
        return new FillResult(Stalled, Values, "no rejection");

        Task PutAsync(string key) =>
            RequireAsync(SendAsync(HttpMethod.Put, $"config/{key}", RandomNumberGenerator.GetBytes(ValueBytes), "application/octet-stream"));

        static async Task RequireAsync(Task<ErrorCode> request)
        {
            if (await request is not ErrorCode.Ok and var error)
                throw new InvalidOperationException($"A request failed with {error}.");
        }
    }

    private static AddOne InSessions(WireConnection wire, Func<long, AcquireLock> acquireOf)
    {
        ConcurrentDictionary<long, Lazy<Task<ServerFrame>>> sessions = [];
        return async number =>
        {
            CommandResult session = (await sessions.GetOrAdd(number / PerSession, _ => new(() => OpenSessionAsync(wire))).Value).Command.Result;
            return session.Error == ErrorCode.Ok
                ? await ExecuteAsync(wire, new() { SessionId = session.SessionId, AcquireLock = acquireOf(number) })
                : session.Error;
        };
    }

    /// <summary>Each item is a connection and a session with <see cref="PerSession"/> waits.</summary>
    private async Task<AddOne> WaitsAsync(WireConnection wire)
    {
        AddOne hold = InSessions(wire, number => new AcquireLock { Name = $"waits/{number}" });
        await Task.WhenAll(Enumerable.Range(0, PerSession).Select(number => hold(number)));
        return async _ =>
        {
            if (await TryOpenAsync() is not { } own)
                return ConnectionRejected;

            CommandResult session = (await OpenSessionAsync(own)).Command.Result;
            if (session.Error != ErrorCode.Ok)
                return session.Error;

            // A wait gets a response only if it is rejected. The last request follows the waits through the log.
            Task<ErrorCode>[] waits = [.. Enumerable.Range(0, PerSession).Select(number =>
                ExecuteAsync(own, new() { SessionId = session.SessionId, AcquireLock = new() { Name = $"waits/{number}", WaitUs = -1 } }))];
            await ExecuteAsync(own, new() { SessionId = session.SessionId, AcquireLock = new() { Name = "waits/0" } });
            return waits.FirstOrDefault(wait => wait.IsCompleted) is { } rejected ? await rejected : ErrorCode.Ok;
        };
    }

    private AddOne Watches()
    {
        ConcurrentDictionary<long, Lazy<Task<WireConnection?>>> connections = [];
        return async number => await connections.GetOrAdd(number / PerSession, _ => new(TryOpenAsync)).Value is { } wire
            ? (await wire.RequestAsync(new() { Watch = new() { Config = new() { Key = $"watches/{number}" } } })).WatchPage.Error
            : ConnectionRejected;
    }

    /// <summary>Writes each key twice, so that the history fills too.</summary>
    private Task<ErrorCode> PutValueAsync(long number) =>
        SendAsync(HttpMethod.Put, $"config/values/{number / 2}", RandomNumberGenerator.GetBytes(ValueBytes), "application/octet-stream");

    /// <summary>Sends transactions with very many empty operations and with one large value, in turns.</summary>
    private Task<ErrorCode> SendLargeBodyAsync(long number) => SendAsync(HttpMethod.Post, "txn", LargeBodies[number % 2]);

    private static byte[] TransactionOf(string operations) => Encoding.UTF8.GetBytes($$"""{"then":[{{operations}}]}""");

    private async Task<ErrorCode> SendAsync(HttpMethod method, string path, byte[]? body = null, string contentType = "application/json")
    {
        using HttpRequestMessage request = new(method, $"{address}/v1/{path}");
        request.Content = body is null ? null : new ByteArrayContent(body) { Headers = { ContentType = new(contentType) } };
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request);
            return response.StatusCode == HttpStatusCode.OK
                ? ErrorCode.Ok
                : Enum.Parse<ErrorCode>(JsonElement.Parse(await response.Content.ReadAsStringAsync()).GetProperty("code").GetString()!);
        }
        catch (HttpRequestException)
        {
            // A full server closes new connections. The later checks detect a server that has died.
            return ErrorCode.Overloaded;
        }
    }

    private async Task<ErrorCode> TryConnectAsync() => await TryOpenAsync() is null ? ConnectionRejected : ErrorCode.Ok;

    private async Task<WireConnection?> TryOpenAsync()
    {
        try
        {
            return await ConnectAsync();
        }
        catch (WebSocketException)
        {
            return null;
        }
    }

    private async Task<WireConnection> ConnectAsync()
    {
        WireConnection wire = await WireConnection.OpenAsync(address, CancellationToken.None);
        _connections.Enqueue(wire);
        return wire;
    }

    private static async Task<ServerFrame> OpenSessionAsync(WireConnection wire)
    {
        while (true)
        {
            ServerFrame response = await wire.RequestAsync(new() { Command = NewSession() });
            if (response.Command.Result.Error != ErrorCode.Overloaded)
                return response;
            await Task.Delay(RetryDelay);
        }
    }

    private static Command NewSession() => new() { CreateSession = new() { Nonce = RandomBytes(16), TtlUs = TtlUs, Metadata = Padding } };

    private static ByteString RandomBytes(int count) => ByteString.CopyFrom(RandomNumberGenerator.GetBytes(count));

    private static async Task<ErrorCode> ExecuteAsync(WireConnection wire, Command command) =>
        (await wire.RequestAsync(new() { Command = command })).Command.Result.Error;
}

/// <summary>How many items of a resource a process accepted, and the errors that followed.</summary>
internal sealed record FillResult(string Resource, long Accepted, string Rejection);
