using Coordinator.Client.Settings;
using Microsoft.Extensions.Configuration;

namespace Coordinator.Tests.Client;

public sealed class SecretRedactorTests
{
    [Fact]
    public void A_secret_that_a_client_has_read_is_removed_without_a_configuration_source()
    {
        Receive("""{"Blue":"k7-Qx91-read"}""", isSecret: true);
        Receive("k7-Qx92-public", isSecret: false);

        Assert.Equal("*** is not k7-Qx92-public.", SecretRedactor.Redact("k7-Qx91-read is not k7-Qx92-public.", []));

        static void Receive(string value, bool isSecret) =>
            Coordinator.Client.ConfigEntry.Of(new() { Key = "vault/a", Value = Google.Protobuf.ByteString.CopyFromUtf8(value), Secret = isSecret }, null);
    }

    [Theory]
    [InlineData("ConnectionStrings:shop", "Host=db;Database=shop;Password='a;b c'", "No \"shop\" for a;b c.", "No \"shop\" for ***.")]
    [InlineData("Redis", "cache:6379,password=hunter2,ssl=true", "AUTH hunter2 failed.", "AUTH *** failed.")]
    [InlineData("Broker", "amqp://shop:p%40ss@mq/", "Wrong p@ss.", "Wrong ***.")]
    [InlineData("Maps:ApiKey", "a+b/c=", "GET /?k=a%2Bb%2Fc%3D failed.", "GET /?k=*** failed.")]
    [InlineData("Maps:ApiKey", "a+b/c=", """Sent {"k":"a\u002Bb/c="}.""", """Sent {"k":"***"}.""")]
    [InlineData("Db", "Password=ab;CdEfGhIj=", "Unknown keyword 'cdefghij'.", "Unknown keyword '***'.")]
    [InlineData("Shop:City", "Geneva", "No shop in 'Geneva'.", "No shop in 'Geneva'.")]
    public void Secrets_and_their_credentials_are_removed_and_other_text_is_kept(string key, string value, string message, string expected)
    {
        IConfigurationRoot settings = new ConfigurationBuilder().AddInMemoryCollection([new(key, value)]).Build();

        Assert.Equal(expected, SecretRedactor.Redact(message, SecretRedactor.SecretsOf(settings)));
    }
}
