using System.Runtime.CompilerServices;
using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The persisted state of a <see cref="FencedGrain"/>. The state consists of a value and the fencing token of the
/// activation that wrote the value.
/// </summary>
/// <remarks>
/// The stored token never decreases, unless the grain's lock is renamed or moved to another cluster. With the
/// serializers that Orleans provides, a value that an unfenced grain stored is read with the token 0.
/// </remarks>
/// <typeparam name="T">The type of the value.</typeparam>
[GenerateSerializer]
[Alias("Coordinator.FencedState`1")]
[Newtonsoft.Json.JsonConverter(typeof(FencedStateNewtonsoftConverter))]
public sealed class FencedState<T> : IFencedState
{
    [NonSerialized]
    private bool _isAssigned;

    [NonSerialized]
    private bool _isAmbiguous;

    /// <summary>Gets or sets the fencing token of the activation that last wrote the state.</summary>
    [Id(0)]
    public long Token { get; set; }

    /// <summary>Gets or sets the stored value.</summary>
    [Id(1)]
    public T? Value
    {
        get;
        set => (field, _isAssigned) = (value, true);
    }

    /// <summary>Whether the JSON of this state could otherwise be mistaken for an unfenced object.</summary>
    [Newtonsoft.Json.JsonProperty(IFencedState.JsonMarker, Order = 1, DefaultValueHandling = Newtonsoft.Json.DefaultValueHandling.Ignore)]
    internal bool NeedsJsonMarker => Token != 0 && Type.GetTypeCode(typeof(T)) == TypeCode.Object && ((IFencedState)this).HasDefaultValue;

    bool IFencedState.IsBlank => !_isAssigned && Token == 0 && ((IFencedState)this).HasDefaultValue;

    bool IFencedState.HasDefaultValue => EqualityComparer<T>.Default.Equals(Value, default);

    bool IFencedState.IsAmbiguous
    {
        get => _isAmbiguous;
        set => _isAmbiguous = value;
    }

    /// <summary>Returns the value, after creating it if the state is new or was cleared.</summary>
    /// <remarks>
    /// Like <see cref="Grain{TGrainState}"/>, this method calls the public parameterless constructor, and leaves all
    /// fields at their defaults if there is none. A new string or array is empty.
    /// </remarks>
    /// <returns>The value, which <see cref="Value"/> also returns from now on.</returns>
    public T GetOrCreateValue() => Value ??= (T)Create(typeof(T))!;

    void IFencedState.Assign(object? value) => Value = value is null ? default : (T)value;

    private static object? Create(Type type)
    {
        if (type == typeof(string))
            return "";
        if (type.IsArray)
            return Array.CreateInstanceFromArrayType(type, new int[type.GetArrayRank()]);

        bool hasDefaultConstructor = type.IsValueType || type.GetConstructor(Type.EmptyTypes) is not null;
        return hasDefaultConstructor ? Activator.CreateInstance(type) : RuntimeHelpers.GetUninitializedObject(type);
    }
}
