namespace Coordinator.Client.Orleans;

/// <summary>A <see cref="FencedState{T}"/> of any value type.</summary>
internal interface IFencedState
{
    /// <summary>
    /// The JSON property that distinguishes a fenced default value from an unfenced value with a property named Token.
    /// The name is one word, so that naming policies change only its case.
    /// </summary>
    const string JsonMarker = "fencedstate";

    /// <summary>Whether the serializer found neither a token nor a value.</summary>
    bool IsBlank { get; }

    long Token { get; }

    bool HasDefaultValue { get; }

    /// <summary>Whether the record is also valid as an unfenced value, of which the token would be a field.</summary>
    bool IsAmbiguous { get; set; }

    /// <summary>Sets the value. Null selects the default value.</summary>
    void Assign(object? value);

    /// <summary>
    /// Returns whether a number can be a fencing token. Tokens count from the creation time of their cluster in
    /// microseconds (safety rule 19), which excludes counters, amounts, and times in other units.
    /// </summary>
    static bool CanBeToken(long number) => number is >= 1_000_000_000_000_000 and <= 1L << 53;

    /// <summary>Creates the exception that fails an activation whose stored state cannot be read safely.</summary>
    static InvalidOperationException Unreadable(Type value, string reason) => new(
        $"The stored state cannot be read as FencedState<{value.Name}>, because {reason}. Nothing was written. To migrate, derive from FencedGrain, "
        + "inject the old state with its old type and name (\"state\" for Grain<T>), and copy it with WriteAsync to a FencedState with a new name.");
}
