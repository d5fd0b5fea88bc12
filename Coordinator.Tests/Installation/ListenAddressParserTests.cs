using Coordinator.Peers.Startup;

namespace Coordinator.Tests.Installation;

public sealed class ListenAddressParserTests
{
    [Theory]
    [InlineData("http://127.0.0.1:7400", "127.0.0.1:7400")]
    [InlineData("http://localhost:0/", "127.0.0.1:0")]
    [InlineData("http://[::1]:65535", "[::1]:65535")]
    [InlineData("HTTP://*:80", "[::]:80")]
    [InlineData("http://0.0.0.0:80", "0.0.0.0:80")]
    [InlineData("HTTPS://127.0.0.1:7400", "127.0.0.1:7400")]
    public void A_valid_address_is_parsed(string text, string endpoint) =>
        Assert.Equal(endpoint, ListenAddressParser.Parse(text)?.ToString());

    [Theory]
    [InlineData("")]
    [InlineData("127.0.0.1:7400")]
    [InlineData("ftp://127.0.0.1:7400")]
    [InlineData("http://127.0.0.1")]
    [InlineData("http://127.0.0.1:65536")]
    [InlineData("http://127.0.0.1:-1")]
    [InlineData("http://127.0.0.1:7400/path")]
    [InlineData("http://127.1:7400")]
    [InlineData("http://silo.example:7400")]
    [InlineData("http://::1:7400")]
    public void An_invalid_address_is_rejected(string text) => Assert.Null(ListenAddressParser.Parse(text));
}
