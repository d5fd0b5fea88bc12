using Coordinator.Client.Secrets;

namespace Coordinator.Tests.Control;

/// <summary>Tests which values coordctl hides in listings.</summary>
public sealed class SecretSettingDetectorTests
{
    [Theory]
    [InlineData("app/RABBITMQ_DEFAULT_PASS", "x")]
    [InlineData("app/Smtp/Pass", "x")]
    [InlineData("app/smtpPass", "x")]
    [InlineData("app/DBPASS", "x")]
    [InlineData("app/APP_KEY", "x")]
    [InlineData("app/Jwt/Key", "x")]
    [InlineData("app/Stripe/SigningKey", "x")]
    [InlineData("app/SENTRY_DSN", "x")]
    [InlineData("app/DATABASE_URL", "postgres://shop:x@db/shop")]
    [InlineData("app/Redis", "cache:6379,password=x")]
    [InlineData("app/Blob", "https://shop.example/a?sv=1&sig=x")]
    [InlineData("app/Serilog/WriteTo", """[{"Name":"Seq","Args":{"apiKey":"x"}}]""")]
    [InlineData("app/APPKEY", "x")]
    [InlineData("app/MYSQLPASS", "x")]
    [InlineData("app/RABBITMQ_ERLANG_COOKIE", "x")]
    [InlineData("app/OTEL_EXPORTER_OTLP_HEADERS", "x-honeycomb-team=x")]
    [InlineData("app/Partners/Keys/0", "x")]
    [InlineData("app/PARTNERS__KEYS__0", "x")]
    [InlineData("app/Partners", """{"Keys":["x"]}""")]
    [InlineData("app/Partners", """[{"Key":"x"}]""")]
    [InlineData("app/Queue", "amqp://shop:a/b@queue")]
    [InlineData("app/Alerts", "https://hooks.chat.example/services/T0/B0/x")]
    [InlineData("app/Function", "https://shop.example/api?code=x")]
    [InlineData("app/Tls", "-----BEGIN RSA PRIVATE KEY-----")]
    public void A_value_that_probably_holds_a_secret_is_hidden(string key, string value) => Assert.True(SecretSettingDetector.Holds(key, value));

    [Theory]
    [InlineData("app/Mail", """{"\u0070assword":"hunter2"}""")]
    [InlineData("app/Api", """{"KeyOne":"hunter2"}""")]
    [InlineData("app/Mail", """{"Pin1":"hunter2"}""")]
    [InlineData("app/Mail", """{"PassThrough":"hunter2"}""")]
    [InlineData("app/Export", """{"Otlp":{"Headers":"hunter2"}}""")]
    [InlineData("app/Keys", """["hunter2"]""")]
    public void A_name_that_JSON_escapes_or_splits_is_found(string key, string value) => Assert.True(SecretSettingDetector.Holds(key, value));

    [Theory]
    [InlineData("""{"Shipping":{"Path":"/design","Author":"Smith"}}""", 1_000)]
    [InlineData("The signal of a shipping order. ", 1_000)]
    public void A_large_ordinary_value_is_not_parsed(string item, int count)
    {
        string value = $"[{string.Join(',', Enumerable.Repeat(item, count))}]";
        Assert.False(SecretSettingDetector.Holds("app/Routes", value));

        long before = GC.GetAllocatedBytesForCurrentThread();
        SecretSettingDetector.Holds("app/Routes", value);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, value.Length / 4);
    }

    [Theory]
    [InlineData("app/Proxy/Bypass", "true")]
    [InlineData("app/MaxPassengers", "4")]
    [InlineData("app/Feed", "https://shop.example:8443/@news")]
    [InlineData("app/Hotkey", "F1")]
    [InlineData("app/Auth/Authority", "https://login.example/a@b?x=1")]
    [InlineData("app/Serilog/WriteTo", """[{"Name":"File","Args":{"path":"/x"}}]""")]
    public void An_ordinary_value_is_shown(string key, string value) => Assert.False(SecretSettingDetector.Holds(key, value));
}
