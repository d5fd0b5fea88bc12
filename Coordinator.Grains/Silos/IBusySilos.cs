using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// Distinguishes a silo whose thread pool is starved from one that is paused or gone. Implementations are thread-safe
/// and never block.
/// </summary>
internal interface IBusySilos
{
    /// <summary>Records whether the silo responded to a poll in time.</summary>
    /// <returns>Whether the silo is being probed by other means than Orleans.</returns>
    bool OnPolled(SiloAddress silo, bool isInTime);

    /// <summary>Discards the proof that the silo is alive, because its port is closed.</summary>
    void Forget(SiloAddress silo);

    /// <summary>Returns whether the silo has just proved that it is alive.</summary>
    bool IsAlive(SiloAddress silo);
}
