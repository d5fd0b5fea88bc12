using Coordinator.Contracts;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Google.Protobuf;

namespace Coordinator.Simulation.Clients;

/// <summary>
/// Checks whether the group can serve requests. Like a gateway, the prober sends requests only to the known leader, and
/// waits while no leader is known. Each request creates a session that is never kept alive.
/// </summary>
internal sealed class AvailabilityProbe(SimulatedWorld world, Prng random)
{
    private const long RetryUs = 50_000;
    private const long TimeoutUs = 3_000_000;

    private int _attempt;

    /// <summary>Whether the last request succeeded.</summary>
    public bool IsServed { get; private set; }

    public void Probe() => Probe(random.Between(600, 3_000) * 1_000);

    public void Probe(long ttlUs)
    {
        IsServed = false;
        Try(random.Bytes(16), ttlUs);
    }

    public void GiveUp() => _attempt++;

    private void Try(byte[] nonce, long ttlUs)
    {
        int attempt = ++_attempt;
        SimulatedPeerProcess? leader = world.Peers.SelectMany(peer => peer.Processes).Where(process => process is { IsLeader: true, IsPaused: false })
            .MaxBy(process => process.Machine!.Raft.Term);
        if (leader is not null)
        {
            var command = new Command { CreateSession = new CreateSession { Nonce = ByteString.CopyFrom(nonce), TtlUs = ttlUs } };
            leader.Submit(command, (_, response) =>
            {
                IsServed |= attempt == _attempt && response.Result.Error == ErrorCode.Ok;
                TryAgain(attempt, nonce, ttlUs, RetryUs);
            });
        }
        TryAgain(attempt, nonce, ttlUs, leader is null ? RetryUs : TimeoutUs);
    }

    private void TryAgain(int attempt, byte[] nonce, long ttlUs, long afterUs) => world.Events.After(afterUs, () =>
    {
        if (attempt == _attempt && !IsServed)
            Try(nonce, ttlUs);
    });
}
