using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks mutual exclusion from the clients' point of view. Two clients that respect their deadlines never believe that
/// they hold the same lock at the same time (safety rule 13), and the tokens of a lock increase (safety rule 18).
/// </summary>
internal sealed class ClientsAgreeOnLockHolder
{
    private readonly Dictionary<string, (SimulatedClient Client, long Token)> _holders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _tokens = new(StringComparer.Ordinal);

    public void Begin(string name, SimulatedClient client, long token)
    {
        Require(!_tokens.TryGetValue(name, out long last) || last < token, () => $"{name} was granted with token {token} after token {last}");
        Continue(name, client, token);
    }

    /// <summary>
    /// Records that a client relies on a lock that it was granted earlier, for example after its machine woke from
    /// sleep.
    /// </summary>
    public void Continue(string name, SimulatedClient client, long token)
    {
        Require(
            !_holders.TryGetValue(name, out (SimulatedClient Client, long Token) other),
            () => $"client {client.Number} holds {name} with token {token} while client {other.Client.Number} holds it with {other.Token}");
        Require(
            !_tokens.TryGetValue(name, out long last) || last <= token,
            () => $"client {client.Number} still holds {name} with token {token} after token {last} was granted");
        _tokens[name] = token;
        _holders.Add(name, (client, token));
    }

    public void End(string name, SimulatedClient client)
    {
        if (_holders.TryGetValue(name, out (SimulatedClient Client, long Token) holder) && holder.Client == client)
            _holders.Remove(name);
    }

    private static void Require(bool condition, Func<string> message)
    {
        if (!condition)
            throw new InvariantViolationException("mutual exclusion for clients", message());
    }
}
