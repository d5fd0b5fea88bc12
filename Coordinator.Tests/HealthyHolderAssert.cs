using Coordinator.Client;
using Coordinator.Contracts;
using Xunit.Sdk;

namespace Coordinator.Tests;

/// <summary>
/// Asserts that a healthy holder has kept its lock or session. Create this object before the failure begins, because it
/// measures the stalls of the machine from then on.
/// </summary>
/// <remarks>
/// Invariant: a loss is a failed assertion, which is final, unless the machine stalled for longer than the holder's
/// margin within one TTL.
/// </remarks>
internal sealed class HealthyHolderAssert : IDisposable
{
    /// <summary>The part of its TTL that every client survives without service (docs/guides/locks.md).</summary>
    private const double SurvivedPart = 0.65;

    /// <summary>The time that the detection of a failed leader and the takeover are allowed to take.</summary>
    private static readonly TimeSpan Takeover = TimeSpan.FromSeconds(4);

    private readonly SimulatedStall _stalls = new();
    private readonly TimeSpan _ttl;
    private readonly TimeSpan _margin;

    /// <param name="ttl">The TTL of the holder's session, or null for the default.</param>
    /// <param name="interruption">How long the failure interrupts the service, or null for one takeover.</param>
    public HealthyHolderAssert(TimeSpan? ttl = null, TimeSpan? interruption = null)
    {
        _ttl = ttl ?? new CoordinatorClientOptions().SessionTtl;
        _margin = (_ttl * SurvivedPart) - (interruption ?? Takeover);
        // Without a margin, any delay would excuse a loss.
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(_margin, TimeSpan.Zero, nameof(interruption));
    }

    public void Kept(bool isKept, string loss = "A healthy holder lost its lock.")
    {
        if (isKept)
            return;

        TimeSpan stalled = _stalls.LongestTotalWithin(_ttl);
        string measurement = $"The machine stalled for {DurationFormat.Of(stalled)}, and the holder's margin was {DurationFormat.Of(_margin)}.";
        if (stalled > _margin)
            throw new MachineStallException($"{measurement} {loss}");
        throw FailException.ForFailure($"{measurement} {loss}");
    }

    /// <summary>
    /// Runs steps during which the holder must keep its lock. A lost session also makes requests and waits fail, and
    /// such a failure must not hide the loss.
    /// </summary>
    public async Task KeptDuringAsync(Func<bool> isKept, Func<Task> steps)
    {
        try
        {
            await steps();
        }
        catch (Exception e) when (!isKept() && CanFollowFromLoss(e))
        {
            Kept(isKept: false, $"A healthy holder lost its lock, and a step failed: {e.Message}");
        }
        Kept(isKept());
    }

    public void Dispose() => _stalls.Dispose();

    private static bool CanFollowFromLoss(Exception failure) => IsTimeout(failure) || failure is CoordinatorOutcomeUnknownException or LockLostException;
}
