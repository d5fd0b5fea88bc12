using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Reads both fenced and unfenced state with Orleans' default JSON serializer. The converter reads ahead only to the
/// type name or first property, because buffering values would round decimals and change dates.
/// </summary>
internal sealed class FencedStateNewtonsoftConverter : JsonConverter
{
    public override bool CanWrite => false;

    public override bool CanConvert(Type objectType) => objectType.IsAssignableTo(typeof(IFencedState));

    public override void WriteJson(JsonWriter writer, object? value, JsonSerializer serializer) => throw new NotSupportedException();

    public override object? ReadJson(JsonReader reader, Type objectType, object? existingValue, JsonSerializer serializer)
    {
        Type valueType = objectType.GenericTypeArguments[0];
        if (reader.TokenType == JsonToken.Null)
            return null;
        if ((reader.Value is double && valueType == typeof(decimal)) || (reader.Value is DateTime && valueType != typeof(DateTime)))
            throw IFencedState.Unreadable(valueType, "converting the unfenced value could lose precision");
        using ReplayingReader replay = new(reader, valueType) { MaxDepth = reader.MaxDepth };
        string? first = reader.TokenType == JsonToken.StartObject ? replay.ReadAhead() : null;
        if (first == "$ref")
            return serializer.Deserialize(replay);
        if (first == "$id")
        {
            replay.ReadAhead();
            first = replay.ReadAhead();
        }
        JsonContract own = serializer.ContractResolver.ResolveContract(valueType);
        replay.IsFenced = first == "$type"
            ? replay.ReadAhead()!.Split('[')[0].Contains("FencedState`1", StringComparison.Ordinal)
            : IsFenced(first, replay, own);
        var state = (IFencedState)Activator.CreateInstance(objectType)!;
        state.Assign(replay.IsFenced ? null : serializer.Deserialize(replay, valueType));
        if (!replay.IsFenced)
            return state;
        if (first == "$type")
            replay.DropLastProperty();
        serializer.Populate(replay, state);
        state.IsAmbiguous = first != "$type" && !replay.HasMarker && state is { Token: not 0, HasDefaultValue: true } && FitsToken(own);
        return state;
    }

    private static bool IsNamed(string? name, string expected) => string.Equals(name, expected, StringComparison.OrdinalIgnoreCase);

    private static bool HasProperty(JsonContract contract, string name) =>
        (contract as JsonObjectContract)?.Properties.GetClosestMatchProperty(name) is not null;

    private static bool FitsToken(JsonContract own) => own is JsonDictionaryContract || HasProperty(own, "Token");

    /// <summary>Classifies an object without a type name, of which only the first property name was read.</summary>
    private static bool IsFenced(string? first, ReplayingReader replay, JsonContract own)
    {
        if (!IsNamed(first, "Token"))
            return IsNamed(first, "Value") && !HasProperty(own, "Value");
        if (!FitsToken(own))
            return true;

        replay.ReadAhead();
        if (replay.LastValue is double or DateTime)
            throw IFencedState.Unreadable(own.UnderlyingType, "converting its property \"Token\" could lose precision");
        if (replay.LastValue is not long token)
            return false;

        // A null value can be omitted.
        if (replay.ReadAhead() is not { } second)
            return IFencedState.CanBeToken(token);
        if (IsNamed(second, IFencedState.JsonMarker))
            return true;

        // A grain that calls WriteStateAsync directly stores the token 0.
        return IsNamed(second, "Value") && (token == 0 || IFencedState.CanBeToken(token));
    }

    /// <summary>Returns the tokens that were read ahead, and then continues with the underlying reader.</summary>
    private sealed class ReplayingReader(JsonReader inner, Type valueType) : JsonReader
    {
        private readonly List<(JsonToken Type, object? Value)> _ahead = [(inner.TokenType, inner.Value)];

        /// <summary>Whether the object is read as fenced state, in which case other properties would be lost.</summary>
        public bool IsFenced { get; set; }

        /// <summary>Whether the reader has returned the property <see cref="IFencedState.JsonMarker"/>.</summary>
        public bool HasMarker { get; private set; }

        public object? LastValue => _ahead[^1].Value;

        public string? ReadAhead()
        {
            inner.Read();
            _ahead.Add((inner.TokenType, inner.Value));
            return inner.Value as string;
        }

        public void DropLastProperty() => _ahead.RemoveRange(_ahead.Count - 2, 2);

        public override bool Read()
        {
            if (_ahead.Count == 0)
                return Follow(inner.Read());

            SetToken(_ahead[0].Type, _ahead[0].Value);
            _ahead.RemoveAt(0);
            HasMarker |= IsAtMarker();
            return true;
        }

        public override string? ReadAsString() => _ahead.Count > 0 ? base.ReadAsString() : Follow(inner.ReadAsString());

        public override decimal? ReadAsDecimal() => _ahead.Count > 0 ? base.ReadAsDecimal() : Follow(inner.ReadAsDecimal());

        public override double? ReadAsDouble() => _ahead.Count > 0 ? base.ReadAsDouble() : Follow(inner.ReadAsDouble());

        public override DateTime? ReadAsDateTime() => _ahead.Count > 0 ? base.ReadAsDateTime() : Follow(inner.ReadAsDateTime());

        public override DateTimeOffset? ReadAsDateTimeOffset() => _ahead.Count > 0 ? base.ReadAsDateTimeOffset() : Follow(inner.ReadAsDateTimeOffset());

        private bool IsAtMarker() => Depth == 1 && TokenType == JsonToken.PropertyName && IsNamed(Value as string, IFencedState.JsonMarker);

        /// <summary>Returns the current property's name if a fenced state cannot have that property.</summary>
        private string? FindForeignProperty()
        {
            if (Depth != 1 || TokenType != JsonToken.PropertyName || Value is not string key)
                return null;

            return IsNamed(key, "Token") || IsNamed(key, "Value") ? null : key;
        }

        private TResult Follow<TResult>(TResult result)
        {
            SetToken(inner.TokenType, inner.Value);
            if (IsAtMarker())
                HasMarker = true;
            else if (IsFenced && FindForeignProperty() is { } key)
                throw IFencedState.Unreadable(valueType, $"it has the property \"{key}\" next to a token or value");

            return result;
        }
    }
}
