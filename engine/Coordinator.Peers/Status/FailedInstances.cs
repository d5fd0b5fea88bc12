using Coordinator.Grains;

namespace Coordinator.Peers;

/// <summary>Keeps failed application instances in the status for a while, because no peer shows their loss.</summary>
/// <remarks>One thread can record failures while other threads read them.</remarks>
internal sealed class FailedInstances(TimeProvider time)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(5);

    private volatile (string Name, long At)[] _failures = [];

    private IEnumerable<(string Name, long At)> Recent => _failures.Where(failure => time.GetElapsedTime(failure.At) < Lifetime);

    public void Record(string name) => _failures = [.. Recent, (name, time.GetTimestamp())];

    /// <summary>Returns the instances that failed recently and are not running again.</summary>
    public IEnumerable<SiloStatus> Except(IEnumerable<string> running) =>
        Recent.Select(failure => failure.Name).Except(running).Select(name => new SiloStatus(name, "", "down"));
}
