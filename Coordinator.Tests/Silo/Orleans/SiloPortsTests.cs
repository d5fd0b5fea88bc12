using System.Net;
using System.Net.Sockets;
using Coordinator.Server.Orleans;

namespace Coordinator.Tests.Silo;

/// <summary>Tests that two silos on one machine choose different ports and reuse them after a restart.</summary>
public sealed class SiloPortsTests : IDisposable
{
    /// <summary>
    /// A loopback address that only these tests use. Other tests run concurrently and take ports on the default
    /// loopback address.
    /// </summary>
    private static readonly IPAddress Own = OperatingSystem.IsLinux() ? IPAddress.Parse("127.0.0.2") : IPAddress.Loopback;

    private readonly string _folder = Directory.CreateTempSubdirectory("silo-ports-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_silo_that_starts_concurrently_waits_until_the_first_silo_is_listening()
    {
        SiloPorts first = await OpenAsync();
        Task<SiloPorts> next = OpenAsync();
        Assert.False(next.IsCompleted);
        using TcpListener listening = new(Own, first.Silo);
        listening.Start();
        first.EndTurn();
        SiloPorts second = await next;
        second.EndTurn();
        Assert.NotEqual(first.Silo, second.Silo);
    }

    [Fact]
    public async Task A_restarted_silo_reuses_its_previous_ports()
    {
        SiloPorts first = await OpenAsync();
        first.TryOthers();
        first.Keep();
        SiloPorts next = await OpenAsync();
        next.EndTurn();
        Assert.Equal((first.Silo, first.Gateway), (next.Silo, next.Gateway));
    }

    [Fact]
    public async Task A_silo_replaces_only_the_port_that_another_process_has_taken()
    {
        SiloPorts first = await OpenAsync();
        first.Keep();
        using TcpListener stranger = new(Own, first.Silo);
        stranger.Start();
        SiloPorts next = await OpenAsync();
        next.EndTurn();
        Assert.NotEqual(first.Silo, next.Silo);
        Assert.Equal(first.Gateway, next.Gateway);
    }

    [Fact]
    public async Task Explicitly_configured_ports_are_never_replaced()
    {
        SiloPorts given = await SiloPorts.ChooseAsync(_folder, Own, 1234, 5678, CancellationToken.None);
        Assert.False(given.TryOthers());
        Assert.Equal((1234, 5678), (given.Silo, given.Gateway));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task No_other_ports_are_tried_while_an_explicitly_configured_port_is_in_use(bool isSilo)
    {
        TcpListener stranger = new(Own, 0);
        stranger.Start();
        int taken = ((IPEndPoint)stranger.LocalEndpoint).Port;
        SiloPorts ports = await SiloPorts.ChooseAsync(_folder, Own, isSilo ? taken : 0, isSilo ? 0 : taken, CancellationToken.None);
        ports.EndTurn();
        Assert.False(ports.TryOthers());
        stranger.Dispose();
        // Retry until the port is free. A child process of another test can briefly inherit the listening socket.
        await WireConnectionTests.WaitUntilAsync(ports.TryOthers);
        Assert.Equal(taken, isSilo ? ports.Silo : ports.Gateway);
    }

    [Theory]
    [InlineData("")]
    [InlineData("11111")]
    [InlineData("x y")]
    [InlineData("0 70000")]
    public async Task A_corrupt_ports_file_is_ignored(string text)
    {
        SiloPorts fresh = await OpenAsync();
        fresh.EndTurn();
        File.WriteAllText(Path.Combine(_folder, "orleans.ports"), text);
        SiloPorts next = await OpenAsync();
        next.EndTurn();
        Assert.Equal((fresh.Silo, fresh.Gateway), (next.Silo, next.Gateway));
    }

    private Task<SiloPorts> OpenAsync() => SiloPorts.ChooseAsync(_folder, Own, 0, 0, CancellationToken.None);
}
