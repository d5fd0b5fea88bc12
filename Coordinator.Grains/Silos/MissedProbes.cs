using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>Counts the consecutive intervals in which a silo has not responded. This type is thread-safe.</summary>
/// <remarks>
/// Invariant: intervals are counted instead of measured, so a pause of this process counts only once.
/// </remarks>
internal sealed class MissedProbes
{
    /// <summary>The number of missed intervals after which a silo is unresponsive.</summary>
    public const int Limit = 3;

    private readonly Lock _gate = new();
    private SiloAddress? _silo;
    private Task<bool>? _probe;
    private int _missed;

    /// <summary>Ends an interval, and starts a probe unless one is pending.</summary>
    /// <param name="silo">The silo to probe, or <see langword="null"/> if there is none.</param>
    /// <param name="probe">Returns whether the silo responded. Must neither block nor throw.</param>
    /// <returns>The number of missed intervals.</returns>
    public int Advance(SiloAddress? silo, Func<SiloAddress, Task<bool>> probe)
    {
        lock (_gate)
        {
            if (!Equals(silo, _silo))
                (_silo, _probe, _missed) = (silo, null, 0);
            bool isPending = _probe is { IsCompleted: false };
            _missed = _probe is null || (!isPending && _probe.Result) ? 0 : _missed + 1;
            if (silo is not null && !isPending)
                _probe = probe(silo);
            return _missed;
        }
    }

    /// <summary>
    /// Returns whether this silo confirms another silo's finding. One interval less is enough, because the intervals of
    /// two silos are not aligned.
    /// </summary>
    public bool Confirms(SiloAddress silo)
    {
        lock (_gate)
            return silo.Equals(_silo) && _missed >= Limit - 1 && _probe is not { IsCompleted: true, Result: true };
    }
}
