using System.Text.Json.Serialization;

namespace Coordinator.Simulation.Linearizability;

/// <summary>A client's operation on a configuration key.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "op")]
[JsonDerivedType(typeof(Get), "get")]
[JsonDerivedType(typeof(Put), "put")]
[JsonDerivedType(typeof(Delete), "delete")]
[JsonDerivedType(typeof(CompareAndSet), "compare-and-set")]
[JsonDerivedType(typeof(CompareAndDelete), "compare-and-delete")]
[JsonDerivedType(typeof(Transact), "transaction")]
internal abstract record ConfigOperationInput(string Key)
{
    public sealed record Get(string Key) : ConfigOperationInput(Key);

    public sealed record Put(string Key, string Value) : ConfigOperationInput(Key);

    public sealed record Delete(string Key) : ConfigOperationInput(Key);

    /// <summary>A write that is executed only if the key matches the expected value, version or revision.</summary>
    public sealed record CompareAndSet(string Key, ConfigKeyCondition Expected, string Value) : ConfigOperationInput(Key);

    /// <summary>A deletion that is executed only if the key matches the expected value, version or revision.</summary>
    public sealed record CompareAndDelete(string Key, ConfigKeyCondition Expected) : ConfigOperationInput(Key);

    /// <summary>
    /// A transaction that selects one of two branches by the key's state. A <see langword="null"/> branch does nothing.
    /// </summary>
    public sealed record Transact(string Key, ConfigKeyCondition Expected, ConfigTransactionAction? Then, ConfigTransactionAction? Else)
        : ConfigOperationInput(Key);
}

/// <summary>The action that a transaction branch performs on its key.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "do")]
[JsonDerivedType(typeof(Get), "get")]
[JsonDerivedType(typeof(Put), "put")]
[JsonDerivedType(typeof(Delete), "delete")]
internal abstract record ConfigTransactionAction
{
    public sealed record Get : ConfigTransactionAction;

    public sealed record Put(string Value) : ConfigTransactionAction;

    public sealed record Delete : ConfigTransactionAction;
}

/// <summary>A condition on a key. An absent key has version 0, revision 0 and no value.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "compare")]
[JsonDerivedType(typeof(ValueIs), "value")]
[JsonDerivedType(typeof(VersionIs), "version")]
[JsonDerivedType(typeof(RevisionIs), "revision")]
internal abstract record ConfigKeyCondition
{
    public sealed record ValueIs(string? Value) : ConfigKeyCondition;

    public sealed record VersionIs(long Version) : ConfigKeyCondition;

    /// <summary>A condition on the revision of the key's last change.</summary>
    public sealed record RevisionIs(long Revision) : ConfigKeyCondition;
}

/// <summary>The service's response to an operation.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "outcome")]
[JsonDerivedType(typeof(Found), "found")]
[JsonDerivedType(typeof(NotFound), "not-found")]
[JsonDerivedType(typeof(Stored), "stored")]
[JsonDerivedType(typeof(Deleted), "deleted")]
[JsonDerivedType(typeof(Differed), "differed")]
[JsonDerivedType(typeof(Transacted), "transacted")]
internal abstract record ConfigOperationOutput
{
    /// <summary>The key exists. <paramref name="Revision"/> is the revision of its last change.</summary>
    public sealed record Found(string Value, long Version, long Revision) : ConfigOperationOutput;

    public sealed record NotFound : ConfigOperationOutput;

    public sealed record Stored(long Version, long Revision) : ConfigOperationOutput;

    /// <summary>The key was deleted.</summary>
    /// <param name="Revision">The revision of the deletion, or <see langword="null"/> if it was not reported.</param>
    public sealed record Deleted(long? Revision) : ConfigOperationOutput;

    /// <summary>
    /// The result of a conditional write or deletion that changed nothing, because the key did not match the condition.
    /// </summary>
    public sealed record Differed : ConfigOperationOutput;

    /// <summary>The result of a transaction.</summary>
    /// <param name="Revision">
    /// The group's revision afterward, which is also the key's revision if the branch changed the key.
    /// </param>
    /// <param name="Reported">
    /// The result of the branch's operation, or <see langword="null"/> if the branch has none or this is the response
    /// to a retry.
    /// </param>
    public sealed record Transacted(bool IsThen, long Revision, ConfigOperationOutput? Reported) : ConfigOperationOutput;
}
