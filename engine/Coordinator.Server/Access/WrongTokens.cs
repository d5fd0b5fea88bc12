using System.Collections.Concurrent;

namespace Coordinator.Silo.Access;

/// <summary>
/// Bounds what tokens that nobody has cost the group, by the address that sends them: to be sure of one takes a quorum, and anybody can
/// make them up. Thread-safe.
/// </summary>
internal sealed class WrongTokens(TimeProvider time)
{
    private const int AddressesMax = 10_000;

    private readonly ConcurrentDictionary<string, TokenSender> _senders = new(StringComparer.Ordinal);

    public TokenSender SenderAt(string address)
    {
        if (_senders.Count >= AddressesMax)
            _senders.Clear();
        return _senders.GetOrAdd(address, _ => new TokenSender(time));
    }
}
