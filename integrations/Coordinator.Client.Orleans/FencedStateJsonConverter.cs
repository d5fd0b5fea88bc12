using System.Text.Json;
using System.Text.Json.Serialization;

namespace Coordinator.Client.Orleans;

/// <summary>Reads both fenced and unfenced state with System.Text.Json.</summary>
internal sealed class FencedStateJsonConverter : JsonConverterFactory
{
    public override bool CanConvert(Type typeToConvert) => typeToConvert.IsAssignableTo(typeof(IFencedState));

    public override JsonConverter CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        (JsonConverter)Activator.CreateInstance(typeof(Converter<>).MakeGenericType(typeToConvert.GenericTypeArguments))!;

    private static bool IsNamed(string name, string expected) => name.Equals(expected, StringComparison.OrdinalIgnoreCase);

    private sealed class Converter<T> : JsonConverter<FencedState<T>>
    {
        public override FencedState<T> Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            JsonElement stored = JsonElement.ParseValue(ref reader);
            if (!IsFenced(stored, options))
                return new() { Value = stored.Deserialize<T>(options) };
            Envelope<T> envelope = stored.Deserialize<Envelope<T>>(options)!;
            return new() { Token = envelope.Token, Value = envelope.Value };
        }

        public override void Write(Utf8JsonWriter writer, FencedState<T> value, JsonSerializerOptions options) =>
            JsonSerializer.Serialize(writer, new Envelope<T> { Token = value.Token, Value = value.Value }, options);

        // The serializer's options can omit a token of 0 and a null value.
        private static bool IsFenced(JsonElement stored, JsonSerializerOptions options)
        {
            string[] names = stored.ValueKind == JsonValueKind.Object ? [.. stored.EnumerateObject().Select(one => one.Name).Where(name => name != "$id")] : [];
            return names.Length > 0 && names.All(name => IsNamed(name, "Token") || IsNamed(name, "Value"))
                && (names.Length == 2 || !options.GetTypeInfo(typeof(T)).Properties.Any(own => IsNamed(own.Name, names[0])));
        }
    }

    private sealed class Envelope<T>
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
        public long Token { get; set; }

        [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
        public T? Value { get; set; }
    }
}
