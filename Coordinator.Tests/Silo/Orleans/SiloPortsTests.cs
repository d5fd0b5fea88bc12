using System.Net;
using System.Net.Sockets;
using Coordinator.Silo.Orleans;

namespace Coordinator.Tests.Silo;

/// <summary>Two silos on one machine find ports of their own, and find them again.</summary>
public sealed class SiloPortsTests : IDisposable
{
    /// <summary>Other tests and their silos take ports at the usual one meanwhile.</summary>
    private static readonly IPAddress Own = OperatingSystem.IsLinux() ? IPAddress.Parse("127.0.0.2") : IPAddress.Loopback;

    private readonly string _folder = Directory.CreateTempSubdirectory("silo-ports-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Who_starts_meanwhile_waits_until_this_one_listens()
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
    public async Task A_silo_takes_the_ports_again_that_it_had()
    {
        SiloPorts first = await OpenAsync();
        first.TryOthers();
        first.Keep();
        SiloPorts next = await OpenAsync();
        next.EndTurn();
        Assert.Equal((first.Silo, first.Gateway), (next.Silo, next.Gateway));
    }

    [Fact]
    public async Task A_port_that_somebody_else_has_by_now_is_exchanged_and_the_other_one_stays()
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
    public async Task Ports_that_an_option_names_are_never_exchanged()
    {
        SiloPorts given = await SiloPorts.ChooseAsync(_folder, Own, 1234, 5678, CancellationToken.None);
        Assert.False(given.TryOthers());
        Assert.Equal((1234, 5678), (given.Silo, given.Gateway));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task There_are_no_others_while_the_one_that_an_option_names_is_taken(bool isSilo)
    {
        TcpListener stranger = new(Own, 0);
        stranger.Start();
        int taken = ((IPEndPoint)stranger.LocalEndpoint).Port;
        SiloPorts ports = await SiloPorts.ChooseAsync(_folder, Own, isSilo ? taken : 0, isSilo ? 0 : taken, CancellationToken.None);
        ports.EndTurn();
        Assert.False(ports.TryOthers());
        stranger.Dispose();
        // A process that another test starts has the socket too, for a moment.
        await WireConnectionTests.WaitUntilAsync(ports.TryOthers);
        Assert.Equal(taken, isSilo ? ports.Silo : ports.Gateway);
    }

    [Theory]
    [InlineData("")]
    [InlineData("11111")]
    [InlineData("x y")]
    [InlineData("0 70000")]
    public async Task A_damaged_note_counts_as_none(string text)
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
