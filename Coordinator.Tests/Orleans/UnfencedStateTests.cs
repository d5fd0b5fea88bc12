using System.Text.Json;
using Coordinator.Client.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Testing;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Serialization;
using Orleans.Storage;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests that fenced grains read the state of unfenced grains and of earlier versions.</summary>
public sealed class UnfencedStateTests
{
    private const long Token = 1_790_000_000_000_007;
    private const long OneDay = 86_400_000_000;

    private static readonly ServiceProvider Services = new ServiceCollection().AddSerializer().BuildServiceProvider();

    [Theory]
    [InlineData("binary")]
    [InlineData("Newtonsoft")]
    [InlineData("Newtonsoft without type names")]
    [InlineData("System.Text.Json")]
    public void Fenced_and_unfenced_values_are_read_without_loss(string format)
    {
        IGrainStorageSerializer serializer = SerializerOf(format);
        Check(100L);
        Check("text");
        Check(new byte[] { 1, 2 });
        Check(new List<long> { 100 });
        Check(new Dictionary<string, long> { ["a"] = 100 });
        Check(new Counter { Value = 100 });
        Check(new Pair<string> { Token = 100, Other = "owner" });
        Check(new Pair<List<long>> { Token = 100, Other = [] });
        Check(new Pair<string> { Token = 100 });
        Check(new Ticket<long> { Token = 100 });
        Check(new Ticket<string> { Token = "text" });
        Check(new Dictionary<string, long> { ["Token"] = 100, ["Value"] = 5 });
        Check(new Payment(1234567890.123456789012345678m, new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.FromHours(5)), "2026-01-01T00:00:00+05:00"));

        void Check<T>(T value)
        {
            AssertReads(serializer.Serialize(value), 0, value);
            AssertReads(serializer.Serialize(new FencedState<T> { Token = Token, Value = value }), Token, value);
            AssertReads(serializer.Serialize(new FencedState<T> { Token = Token }), Token, default(T));
            if (format != "binary")
                return;
            // A pair has the binary format of fenced state in earlier versions.
            AssertReads(serializer.Serialize(new Pair<T> { Token = Token, Other = value }), Token, value);
            AssertReads(serializer.Serialize(new Pair<T> { Token = Token }), Token, default(T));
            Pair<T> earlier = serializer.Deserialize<Pair<T>>(serializer.Serialize(new FencedState<T> { Token = Token, Value = value }))!;
            Assert.Equal((Token, JsonSerializer.Serialize(value)), (earlier.Token, JsonSerializer.Serialize(earlier.Other)));
        }

        void AssertReads<T>(BinaryData stored, long token, T value)
        {
            FencedState<T> read = serializer.Deserialize<FencedState<T>>(stored)!;
            Assert.Equal((token, JsonSerializer.Serialize(value)), (read.Token, JsonSerializer.Serialize(read.Value)));
        }
    }

    [Theory]
    [InlineData("binary")]
    [InlineData("Newtonsoft without type names")]
    [InlineData("System.Text.Json")]
    public void A_record_that_fits_both_kinds_is_fenced_only_if_its_number_is_a_recent_token(string format)
    {
        IGrainStorageSerializer serializer = SerializerOf(format);
        IFencedState state = format == "binary" ? Read(new Pair<string> { Token = Token }) : Read(new Ticket<long> { Token = Token });
        FakeLogger log = new();

        foreach (long current in (long[])[Token - 1, Token + OneDay])
        {
            Exception failure = Assert.Throws<InvalidOperationException>(() => FencedStateReadabilityCheck.Check(state, current, "grain/a", log));
            Assert.Matches("1790000000000007 .* To migrate", failure.Message);
        }
        FencedStateReadabilityCheck.Check(Read(new Pair<string> { Token = Token, Other = "owner" }), Token + OneDay, "grain/a", log);
        FencedStateReadabilityCheck.Check(state, Token + 1000, "grain/a", log);

        Assert.Contains("1790000000000007", Assert.Single(log.Collector.GetSnapshot()).Message, StringComparison.Ordinal);

        IFencedState Read<T>(T unfenced) => serializer.Deserialize<FencedState<T>>(serializer.Serialize(unfenced))!;
    }

    [Theory]
    [InlineData("binary")]
    [InlineData("Newtonsoft")]
    [InlineData("Newtonsoft without type names")]
    [InlineData("Newtonsoft with all values")]
    [InlineData("System.Text.Json")]
    public void A_fenced_null_that_resembles_its_value_type_is_accepted_after_a_restore_has_raised_the_tokens(string format)
    {
        IGrainStorageSerializer serializer = SerializerOf(format);
        FakeLogger log = new();
        Check<Pair<string>>();
        Check<Ticket<long>>();
        Check<Dictionary<string, long?>>();

        Assert.Empty(log.Collector.GetSnapshot());

        void Check<T>()
        {
            BinaryData stored = serializer.Serialize(new FencedState<T> { Token = Token });
            FencedState<T> read = serializer.Deserialize<FencedState<T>>(stored)!;
            FencedStateReadabilityCheck.Check(read, Token + OneDay, "grain/a", log);
            Assert.Equal((Token, default(T)), (read.Token, read.Value));
            // Earlier versions read JSON without a converter.
            if (format is not ("binary" or "Newtonsoft"))
                Assert.Equal(Token, serializer.Deserialize<Ticket<long>>(stored)!.Token);
        }
    }

    [Fact]
    public void A_value_that_would_lose_precision_is_rejected() =>
        AssertUnreadable(SerializerOf("Newtonsoft without type names"), new Ticket<decimal> { Token = 0.1234567890123456789m });

    private static void AssertUnreadable<T>(IGrainStorageSerializer serializer, T value) => Assert.Contains(
        "To migrate", Assert.Throws<InvalidOperationException>(() => serializer.Deserialize<FencedState<T>>(serializer.Serialize(value))).Message,
        StringComparison.Ordinal);

    private static IGrainStorageSerializer SerializerOf(string format)
    {
        SystemTextJsonGrainStorageSerializerOptions text = new();
        text.JsonSerializerOptions.Converters.Add(new FencedStateJsonConverter());
        OrleansJsonSerializerOptions json = new();
        if (format is "Newtonsoft without type names" or "Newtonsoft with all values")
            json.JsonSerializerSettings.TypeNameHandling = Newtonsoft.Json.TypeNameHandling.None;
        if (format == "Newtonsoft with all values")
        {
            json.JsonSerializerSettings.NullValueHandling = Newtonsoft.Json.NullValueHandling.Include;
            json.JsonSerializerSettings.DefaultValueHandling = Newtonsoft.Json.DefaultValueHandling.Include;
        }
        return format switch
        {
            "binary" => new OrleansGrainStorageSerializer(Services.GetRequiredService<Serializer>()),
            "System.Text.Json" => new SystemTextJsonGrainStorageSerializer(Options.Create(text)),
            _ => new JsonGrainStorageSerializer(new OrleansJsonSerializer(Options.Create(json))),
        };
    }

    [GenerateSerializer]
    internal sealed class Ticket<T>
    {
        [Id(0)]
        public T? Token { get; set; }
    }

    [GenerateSerializer]
    internal sealed class Counter
    {
        [Id(0)]
        public long Value { get; set; }
    }

    [GenerateSerializer]
    internal sealed class Pair<T>
    {
        [Id(0)]
        public long Token { get; set; }

        [Id(1)]
        public T? Other { get; set; }
    }

    [GenerateSerializer]
    internal sealed record Payment(decimal Amount, DateTimeOffset At, string Note);
}
