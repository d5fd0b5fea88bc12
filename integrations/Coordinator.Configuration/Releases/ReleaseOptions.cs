namespace Coordinator.Configuration;

/// <summary>Options that control a rollout of settings.</summary>
public sealed record ReleaseOptions
{
    /// <summary>Gets a value indicating whether validation by the application's instances is skipped.</summary>
    /// <remarks>
    /// Use this option for an application that is not running yet, or whose instances read keys directly.
    /// </remarks>
    /// <value>The default is <see langword="false"/>.</value>
    public bool WithoutCheck { get; init; }

    /// <summary>Gets the maximum time to wait for all instances to validate the settings.</summary>
    /// <value>The default is 20 seconds.</value>
    public TimeSpan CheckTimeout { get; init; } = TimeSpan.FromSeconds(20);
}
