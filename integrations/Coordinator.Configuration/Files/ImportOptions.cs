namespace Coordinator.Configuration;

/// <summary>Options that control an import of settings.</summary>
public sealed record ImportOptions
{
    /// <summary>
    /// Gets a value indicating whether keys under the prefix that are not in the imported settings are deleted, so that
    /// the stored settings match them exactly.
    /// </summary>
    /// <value>The default is <see langword="false"/>.</value>
    public bool DeletesOthers { get; init; }

    /// <summary>
    /// Gets a value indicating whether the import is a dry run, which changes nothing and reports the changes that it
    /// would make.
    /// </summary>
    /// <value>The default is <see langword="false"/>.</value>
    public bool IsTrial { get; init; }
}
