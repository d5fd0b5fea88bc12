using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// Represents the version or a revision of a key. Call one of the comparison methods to create a <see cref="Check"/>.
/// </summary>
public sealed class CheckedNumber
{
    private readonly string _key;
    private readonly Action<Compare, long> _set;

    internal CheckedNumber(string key, Action<Compare, long> set) => (_key, _set) = (key, set);

    /// <summary>Creates a check that succeeds if the version or revision equals <paramref name="number"/>.</summary>
    /// <param name="number">The number to compare with.</param>
    /// <returns>The check.</returns>
    public Check Is(long number) => Check.Of(_key, CompareRelation.Equal, number, _set);

    /// <summary>
    /// Creates a check that succeeds if the version or revision differs from <paramref name="number"/>.
    /// </summary>
    /// <param name="number">The number to compare with.</param>
    /// <returns>The check.</returns>
    public Check IsNot(long number) => Check.Of(_key, CompareRelation.NotEqual, number, _set);

    /// <summary>
    /// Creates a check that succeeds if the version or revision is less than <paramref name="number"/>.
    /// </summary>
    /// <param name="number">The number to compare with.</param>
    /// <returns>The check.</returns>
    public Check IsLessThan(long number) => Check.Of(_key, CompareRelation.Less, number, _set);

    /// <summary>
    /// Creates a check that succeeds if the version or revision is greater than <paramref name="number"/>.
    /// </summary>
    /// <param name="number">The number to compare with.</param>
    /// <returns>The check.</returns>
    public Check IsGreaterThan(long number) => Check.Of(_key, CompareRelation.Greater, number, _set);
}
