using System.Runtime.CompilerServices;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Tracks how much longer application startup can wait for an unavailable cluster. This type is thread-safe.
/// </summary>
/// <remarks>
/// All Coordinator sources of one configuration builder share the startup timeout, so a source gets only the time that
/// earlier sources have not used. This also applies when .NET recreates a provider after another source is added.
/// </remarks>
internal sealed class StartupWaitBudget
{
    /// <summary>
    /// The minimum time that a configuration source waits, even if the shared startup timeout is used up. This time is
    /// long enough to check whether the cluster is available again.
    /// </summary>
    private static readonly TimeSpan MinWait = TimeSpan.FromMilliseconds(100);

    private static readonly ConditionalWeakTable<IConfigurationBuilder, StartupWaitBudget> OfBuilders = [];

    private readonly Lock _gate = new();
    private readonly Dictionary<string, TimeSpan> _waited = [];

    public static StartupWaitBudget Of(IConfigurationBuilder builder) => OfBuilders.GetOrCreateValue(builder);

    public TimeSpan Left(string endpoints, TimeSpan timeout)
    {
        lock (_gate)
            return timeout - _waited.GetValueOrDefault(endpoints) is var left && left > MinWait ? left : MinWait;
    }

    public void RecordFailedWait(string endpoints, TimeSpan time)
    {
        lock (_gate)
            _waited[endpoints] = _waited.GetValueOrDefault(endpoints) + time;
    }

    /// <summary>
    /// Resets the time that has been spent waiting, so that the next attempt gets the full timeout. Call this method
    /// after the cluster has responded or startup has failed.
    /// </summary>
    public void Renew(string endpoints)
    {
        lock (_gate)
            _waited.Remove(endpoints);
    }
}
