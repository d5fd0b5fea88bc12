namespace Coordinator.Client;

/// <summary>Specifies the consistency guarantee of a read.</summary>
public enum ReadConsistency
{
    /// <summary>
    /// The read reflects every write that was confirmed before the read began. It requires a round trip to a quorum.
    /// </summary>
    Linearizable,

    /// <summary>
    /// The connected server responds from its local state, even without a quorum. The result can be stale, but it is
    /// never older than data that this client has already seen.
    /// </summary>
    Serializable,
}

/// <summary>Options that control a configuration read.</summary>
public sealed record ReadOptions
{
    /// <summary>
    /// Gets the revision to read, which must not have been compacted. The default is <see langword="null"/>, which
    /// reads the current state.
    /// </summary>
    public long? Revision { get; init; }

    /// <summary>
    /// Gets the consistency guarantee of the read. The default is <see cref="ReadConsistency.Linearizable"/>.
    /// </summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>
    /// Gets a value indicating whether a listing omits the values. The default is <see langword="false"/>.
    /// </summary>
    public bool KeysOnly { get; init; }

    /// <summary>
    /// Gets the key after which a listing starts, in ordinal order. The key does not have to exist. The default is
    /// <see langword="null"/>, which starts at the first key.
    /// </summary>
    public string? After { get; init; }

    /// <summary>Gets the maximum number of keys in each page of a listing.</summary>
    /// <value>
    /// A number from 1 to 1,000. The default is <see langword="null"/>, which returns as many keys as fit in a
    /// response.
    /// </value>
    /// <remarks>
    /// The client requests the next page when the current page has been consumed. Set a small size if you need only the
    /// first few keys.
    /// </remarks>
    public int? PageSize { get; init; }

    /// <summary>Whether a snapshot lists lost values in <see cref="ConfigSnapshot.Lost"/> instead of failing.</summary>
    internal bool SkipsLost { get; init; }

    /// <summary>Whether a listing sets <see cref="ConfigEntry.IsWithheld"/> instead of failing.</summary>
    internal bool MarksWithheld { get; init; }
}
