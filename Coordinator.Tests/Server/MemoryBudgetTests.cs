using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using Coordinator.Api.Access.Memory;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Replica.Memory;
using Coordinator.Tests.Server.Http;
using Coordinator.Tests.Server.Wire;
using Google.Protobuf;

namespace Coordinator.Tests.Server;

/// <summary>Tests how connections, watches and requests draw on the memory budget.</summary>
public sealed class MemoryBudgetTests : IAsyncLifetime
{
    private const int LargeBytes = 500_000;

    private readonly MemoryBudget _budget = new(384 << 20);
    private HttpTestSilo _silo = null!;

    public async Task InitializeAsync()
    {
        _silo = await HttpTestSilo.StartAsync(options => options.Memory = _budget);
        _silo.ChecksDescription = false;
    }

    public async Task DisposeAsync() => await _silo.DisposeAsync();

    [Fact]
    public async Task A_full_budget_rejects_watches_before_new_connections_and_admits_a_client_that_reconnects()
    {
        Fill(MemoryPriority.Session);
        using WireTestClient client = await _silo.ConnectAsync();

        ServerFrame watch = await client.RequestAsync(new() { CorrelationId = 1, Watch = new() { Config = new() { Key = "a" } } });
        Assert.Equal(ErrorCode.TooManyWatches, watch.WatchPage.Error);
        Assert.Contains("384 MiB heap", watch.WatchPage.Message, StringComparison.Ordinal);
        (await _silo.SendAsync("GET", "/v1/config?watch=true")).AssertProblem(ErrorCode.TooManyWatches);

        Fill(MemoryPriority.Connection);
        using WireTestClient rejected = new(await _silo.OpenSocketAsync());
        await rejected.SendAsync(new ClientFrame { Hello = new() { ProtocolVersion = Limits.ProtocolVersion } });
        await rejected.AssertRejectedAsync(ErrorCode.Overloaded, WebSocketCloseStatus.PolicyViolation);
        using WireTestClient holder = new(await _silo.OpenSocketAsync());
        await holder.SendAsync(new ClientFrame { Hello = new() { ProtocolVersion = Limits.ProtocolVersion, Reconnects = true } });
        Assert.NotNull((await holder.ReceiveAsync())!.Welcome);
        Assert.Equal(ErrorCode.Ok, (await client.RequestAsync(Put(3, bytes: 1))).Command.Result.Error);
    }

    [Fact]
    public async Task A_client_beyond_the_connection_limit_receives_an_error_that_allows_a_retry()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(options => options.ConnectionsMax = 2);
        using WireTestClient first = await silo.ConnectAsync(), second = await silo.ConnectAsync();

        WebSocketException rejection = await Assert.ThrowsAsync<WebSocketException>(() => silo.OpenSocketAsync());

        Assert.Contains("503", rejection.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Large_requests_without_room_are_rejected_while_small_ones_continue()
    {
        using WireTestClient client = await _silo.ConnectAsync();
        string value = $"\"{new string('x', 100_000)}\"";
        using (_budget.ChargeRequest(_budget.Heap.RequestBytes * 7 / 8))
        {
            Assert.Equal(ErrorCode.Overloaded, (await client.RequestAsync(Put(1, bytes: 100_000))).Command.Result.Error);
            (await _silo.SendAsync("PUT", "/v1/config/a", value)).AssertProblem(ErrorCode.Overloaded);
            Assert.Equal(ErrorCode.Ok, (await client.RequestAsync(Put(2, bytes: 1))).Command.Result.Error);
        }

        Assert.Equal(ErrorCode.Ok, (await client.RequestAsync(Put(3, bytes: 100_000))).Command.Result.Error);
        Assert.Equal(HttpStatusCode.OK, (await _silo.SendAsync("PUT", "/v1/config/a", value)).Status);
        await UntilAsync(() => _budget.RequestBytes == 0);
    }

    [Fact]
    public async Task A_large_response_waits_for_room_and_a_small_one_overtakes_it()
    {
        using WireTestClient client = await _silo.ConnectAsync();
        await client.RequestAsync(Put(1, bytes: LargeBytes));
        Assert.True(_budget.TryChargeResponse(_budget.Heap.ResponseBytes));
        await client.SendAsync(Get(2, "a"));
        for (int id = 3; id < 20; id++)
            Assert.Equal(id, (await client.RequestAsync(Get(id, "b"))).CorrelationId);

        // Requests that wait for this response must not prevent it.
        using MemoryCharge waiting = _budget.ChargeRequest(_budget.Heap.RequestBytes);
        _budget.ReturnResponse(_budget.Heap.ResponseBytes);

        Assert.Equal(2, (await client.ReceiveAsync())!.CorrelationId);
    }

    [Theory]
    [InlineData("GET", "/v1/config?prefix=a", null)]
    [InlineData("GET", "/v1/config/a", null)]
    [InlineData("POST", "/v1/txn", """{"then":[{"get":"a"}]}""")]
    public async Task A_large_HTTP_response_waits_for_room_and_a_small_one_overtakes_it(string method, string path, string? body)
    {
        string value = new('x', LargeBytes);
        await _silo.SendAsync("PUT", "/v1/config/a", value);
        await _silo.SendAsync("PUT", "/v1/config/b", value[..50_000]);
        CommandResult read = new() { Outcome = Outcome.Done, Operations = { new ConfigOperationResult { Entry = ScriptedWatches.Put("a", 1, value).Entry } } };
        _silo.Group.Executing = (_, _) => Task.FromResult(new CommandResponse { Result = read });
        using ResponseMemoryBudget.Share others = _budget.HttpResponses.Open();
        Assert.True(others.TryReserve((int)_budget.Heap.ResponseBytes - LargeBytes + 1));

        Task<HttpReply> large = _silo.SendAsync(method, path, body);
        await UntilAsync(() => large.IsCompleted || HasWaiter(_budget.HttpResponses, LargeBytes - 1));

        Assert.Equal(HttpStatusCode.OK, (await _silo.SendAsync("GET", "/v1/config?prefix=b")).Status);
        Assert.False(large.IsCompleted);
        others.Dispose();
        Assert.Contains(value, (await large).Text, StringComparison.Ordinal);
        await UntilAsync(() => others.TryReserve((int)_budget.Heap.ResponseBytes));
    }

    [Fact]
    public async Task A_listing_without_pages_waits_for_other_such_listings_if_it_exceeds_one_page()
    {
        using ResponseMemoryBudget.Share other = _budget.HttpListings.Open();
        Assert.True(other.TryReserve(1));
        Assert.Equal(HttpStatusCode.OK, (await _silo.SendAsync("GET", "/v1/releases")).Status);
        _silo.Group.Querying = _ => Task.FromResult(new QueryResponse { Position = new(), More = true });
        int readsBefore = _silo.Group.Requested.Count;

        Task<HttpReply> large = _silo.SendAsync("GET", "/v1/releases");
        await UntilAsync(() => _silo.Group.Requested.Count > readsBefore);

        Assert.Equal(HttpStatusCode.OK, (await _silo.SendAsync("GET", "/v1/config")).Status);
        Assert.False(large.IsCompleted);
        other.Dispose();
        Assert.Equal(HttpStatusCode.OK, (await large).Status);
        await UntilAsync(() => other.TryReserve(1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_large_event_without_room_is_discarded_and_read_again_and_a_smaller_one_does_not_wait(bool usesHttp)
    {
        string value = new('x', LargeBytes);
        ScriptedWatches watches = new(_silo.Group);
        using ResponseMemoryBudget.Share others = _budget.Events.Open();
        Assert.True(others.TryReserve((int)_budget.Heap.ResponseBytes));
        using WireTestClient client = await _silo.ConnectAsync();
        Task<EventReader?> opening = OpenAsync();
        await UntilAsync(() => watches.Opened == 1);
        watches.Write(ScriptedWatches.Page(7, ScriptedWatches.Put("a", 6, value[..50_000])));
        using EventReader? reader = await opening;
        Assert.Contains(value[..50_000], await NextAsync(), StringComparison.Ordinal);

        watches.Write(ScriptedWatches.Page(10, ScriptedWatches.Put("a", 9, value)));
        await UntilAsync(() => watches.Open == 0);
        others.Dispose();
        await UntilAsync(() => watches.Opened == 2);
        watches.Write(ScriptedWatches.Page(10, ScriptedWatches.Put("a", 9, value)), watch: 1);

        Assert.Equal(9, _silo.Group.Watched.Last().Config.FromRevision);
        Assert.Contains(value, await NextAsync(), StringComparison.Ordinal);
        await UntilAsync(() => others.TryReserve((int)_budget.Heap.ResponseBytes));

        async Task<EventReader?> OpenAsync()
        {
            if (usesHttp)
                return await EventReader.OpenAsync(_silo.Client, "/v1/config?watch=true");

            await client.SendAsync(new ClientFrame { CorrelationId = 1, Watch = new() { Config = new() { Key = "a" } } });
            return null;
        }

        async Task<string> NextAsync()
        {
            if (reader is null)
                return (await client.ReceiveAsync())!.WatchPage.Events[0].Entry.Value.ToStringUtf8();

            string data = (await reader.NextAsync())!.Data;
            return data.Contains("events", StringComparison.Ordinal) ? data : await NextAsync();
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_transaction_that_reads_does_not_run_while_earlier_results_fill_their_share(bool usesHttp)
    {
        int executed = 0;
        ConfigEntry entry = ScriptedWatches.Put("a", 1, new string('x', LargeBytes)).Entry;
        CommandResult read = new() { Outcome = Outcome.Done, Operations = { new ConfigOperationResult { Entry = entry } } };
        Transaction get = new() { Then = { new ConfigOperation { Get = new() { Key = "a" } } } };
        _silo.Group.Executing = (command, _) =>
        {
            Interlocked.Increment(ref executed);
            return Task.FromResult(new CommandResponse { Result = command.Transaction.Equals(get) ? read : new() });
        };
        ResponseMemoryBudget unsent = usesHttp ? _budget.HttpTransactions : _budget.WireTransactions;
        using ResponseMemoryBudget.Share downloads = _budget.HttpResponses.Open(), results = unsent.Open();
        Assert.True(downloads.TryReserve((int)_budget.Heap.ResponseBytes) && _budget.TryChargeResponse(_budget.Heap.ResponseBytes));
        results.Charge((2 * (int)_budget.Heap.ResponseBytes) - 100);
        using WireTestClient one = await _silo.ConnectAsync(), other = await _silo.ConnectAsync();
        Task first = ReadAsync(one);
        await UntilAsync(() => HasWaiter(unsent, bytes: 1));

        Task second = ReadAsync(other);
        await other.RequestAsync(Get(2, "b"));
        await _silo.SendAsync("POST", "/v1/txn", """{"then":[{"delete":"b"}]}""");
        Assert.Equal(2, executed);

        results.Dispose();
        downloads.Dispose();
        _budget.ReturnResponse(_budget.Heap.ResponseBytes);
        await Task.WhenAll(first, second);
        await UntilAsync(() => executed == 3);
        await UntilAsync(() => results.TryReserve(2 * (int)_budget.Heap.ResponseBytes));

        Task ReadAsync(WireTestClient client) => usesHttp
            ? _silo.SendAsync("POST", "/v1/txn", """{"then":[{"get":"a"}]}""")
            : client.SendAsync(new ClientFrame { CorrelationId = 1, Command = new() { Transaction = get } });
    }

    [Fact]
    public async Task An_event_that_cannot_be_read_again_waits_for_room()
    {
        WatchPage page = ScriptedWatches.Page(8, ScriptedWatches.Put("a", 7, new string('x', LargeBytes)));
        page.StartsCompacted = true;
        ScriptedWatches watches = new(_silo.Group) { Beginning = [page] };
        using ResponseMemoryBudget.Share others = _budget.Events.Open();
        Assert.True(others.TryReserve((int)_budget.Heap.ResponseBytes - LargeBytes + 1));
        using WireTestClient client = await _silo.ConnectAsync();

        await client.SendAsync(new ClientFrame { CorrelationId = 1, Watch = new() { Config = new() { Key = "a" } } });
        await UntilAsync(() => HasWaiter(_budget.Events, LargeBytes - 1));
        others.Dispose();

        Assert.Equal((page.Events, 1), ((await client.ReceiveAsync())!.WatchPage.Events, watches.Opened));
    }

    [Fact]
    public async Task A_watch_beyond_the_limit_of_the_process_is_rejected_until_another_watch_ends()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(options => options.MaxWatches = 1);
        ScriptedWatches watches = new(silo.Group) { Beginning = [ScriptedWatches.Page(7)] };
        using WireTestClient other = await silo.ConnectAsync();
        using (WireTestClient first = await silo.ConnectAsync())
            Assert.Equal((ErrorCode.Ok, ErrorCode.TooManyWatches), (await WatchAsync(first), await WatchAsync(other)));

        await UntilAsync(() => watches.Open == 0);
        Assert.Equal(ErrorCode.Ok, await WatchAsync(other));

        static async Task<ErrorCode> WatchAsync(WireTestClient client) =>
            (await client.RequestAsync(new() { CorrelationId = 1, Watch = new() { Config = new() { Key = "a" } } })).WatchPage.Error;
    }

    [Fact]
    public async Task An_HTTP_client_that_stops_reading_does_not_block_other_large_responses()
    {
        MemoryBudget budget = new(64 << 20);
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync(
            options => (options.Memory, options.StreamWriteTimeout) = (budget, TimeSpan.FromSeconds(1)));
        // JSON escapes each of these characters with six bytes, so the response exceeds the buffers of the sockets.
        await silo.SendAsync("PUT", "/v1/config/a", new string('\u0001', Limits.ValueBytesMax));
        using TcpClient stalled = new() { ReceiveBufferSize = 4096 };
        await stalled.ConnectAsync(IPAddress.Loopback, silo.Address.Port);
        await stalled.GetStream().WriteAsync("GET /v1/config HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
        await stalled.GetStream().ReadExactlyAsync(new byte[1]);

        HttpReply next = await silo.SendAsync("GET", "/v1/config/a").WaitAsync(HttpTestSilo.WaitTimeout);

        Assert.Equal(Limits.ValueBytesMax, next.Body.Length);
    }

    [Fact]
    public async Task A_connection_ends_while_its_response_waits_for_room()
    {
        Assert.True(_budget.TryChargeResponse(_budget.Heap.ResponseBytes));
        using (WireTestClient client = await _silo.ConnectAsync())
        {
            await client.RequestAsync(Put(1, bytes: LargeBytes));
            await client.SendAsync(Get(2, "a"));
            await client.RequestAsync(Get(3, "b"));
        }

        await UntilAsync(() => (_budget.UsedBytes, _budget.RequestBytes) == (0, 0));
        using ResponseMemoryBudget.Share all = _budget.WireResults.Open();
        await UntilAsync(() => all.TryReserve((int)_budget.Heap.ResponseBytes));
    }

    [Fact]
    public async Task A_large_result_without_room_is_discarded_and_read_again()
    {
        using WireTestClient client = await _silo.ConnectAsync();
        await client.RequestAsync(Put(1, bytes: LargeBytes));
        using ResponseMemoryBudget.Share others = _budget.WireResults.Open();
        Assert.True(others.TryReserve((int)_budget.Heap.ResponseBytes));

        await client.SendAsync(Get(2, "a"));
        await client.RequestAsync(Get(3, "b"));
        Assert.Equal(4, (await client.RequestAsync(Put(4, bytes: 90_000))).CorrelationId);
        others.Dispose();

        Assert.Equal(90_000, (await client.ReceiveAsync())!.Query.Entries[0].Value.Length);
        await UntilAsync(() => others.TryReserve((int)_budget.Heap.ResponseBytes));
    }

    [Fact]
    public async Task A_closed_connection_returns_all_of_its_charges()
    {
        ScriptedWatches watches = new(_silo.Group);
        using (WireTestClient client = await _silo.ConnectAsync())
        {
            await client.SendAsync(new ClientFrame { CorrelationId = 1, Watch = new() { Config = new() { Key = "a" } } });
            await client.SendAsync(new ClientFrame { Fragment = new() { Id = 1, Data = ByteString.CopyFrom(Put(2, bytes: 100_000).ToByteArray(), 0, 100) } });
            await UntilAsync(() => watches.Opened == 1 && _budget.RequestBytes > 100_000 && _budget.UsedBytes > MemoryCosts.HttpConnectionBytes);
        }

        await UntilAsync(() => (_budget.UsedBytes, _budget.RequestBytes) == (0, 0));
    }

    [Theory]
    [InlineData("/v1/txn", "then", "{}", ErrorCode.TooManyOperations)]
    [InlineData("/v1/txn", "then", "0", ErrorCode.RequestTooLarge)]
    [InlineData("/v1/releases", "changes", "{}", ErrorCode.TooManyOperations)]
    [InlineData("/v1/sessions", "also", "{}", ErrorCode.RequestTooLarge)]
    public async Task The_elements_of_a_body_are_counted_before_the_rest_is_parsed(string path, string field, string element, ErrorCode code)
    {
        string body = $$"""{"{{field}}":[{{string.Join(',', Enumerable.Repeat(element, 20_000))}}, not JSON""";

        (await _silo.SendAsync("POST", path, body)).AssertProblem(code);
    }

    [Fact]
    public async Task The_elements_of_a_large_frame_are_counted_before_it_is_parsed()
    {
        using WireTestClient client = await _silo.ConnectAsync();
        Transaction transaction = new() { Then = { Enumerable.Repeat(new ConfigOperation(), 500_000) } };

        CommandResponse response = (await client.RequestAsync(new() { CorrelationId = 1, Command = new() { Transaction = transaction } })).Command;

        Assert.Equal(ErrorCode.TooManyOperations, response.Result.Error);
        Assert.Contains("other elements", response.Message, StringComparison.Ordinal);
    }

    private static ClientFrame Get(long id, string key) => new() { CorrelationId = id, Query = new() { GetConfig = new() { Key = key } } };

    private static ClientFrame Put(long id, int bytes) =>
        new() { CorrelationId = id, Command = new() { PutConfig = new() { Key = "a", Value = ByteString.CopyFrom(new byte[bytes]) } } };

    private static bool HasWaiter(ResponseMemoryBudget budget, int bytes)
    {
        using ResponseMemoryBudget.Share probe = budget.Open();
        return !probe.TryReserve(bytes);
    }

    private void Fill(MemoryPriority priority) => Assert.True(_budget.TryCharge(_budget.Heap.CeilingOf(priority) - _budget.UsedBytes, priority, out _));
}
