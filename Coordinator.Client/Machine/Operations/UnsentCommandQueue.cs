using System.Collections;

namespace Coordinator.Client.Machine;

/// <summary>The commands that are waiting for a session, or for room in its request window.</summary>
/// <remarks>
/// <para>An acquire request that finds all wait slots in use becomes a probe (<see cref="AcquireOperation.IsProbe"/>),
/// which makes one attempt without waiting. A burst of acquire requests consists mostly of probes. A try-acquire
/// request is not a probe, and stays in this queue only until its short timeout.</para>
/// <para>Invariant: commands leave in the order of their arrival, except that other commands overtake probes while
/// <see cref="MaxOpenProbes"/> probes are open.</para>
/// </remarks>
internal sealed class UnsentCommandQueue : IReadOnlyCollection<CommandOperation>
{
    /// <summary>
    /// The number of probes that can be open at a time. The rest of the request window, and of the server's limit on
    /// open requests, remains available for other calls.
    /// </summary>
    public const int MaxOpenProbes = 512;

    private readonly LinkedList<CommandOperation> _commands = new();

    // The probes that were deferred because MaxOpenProbes was reached. They are older than all other commands.
    private readonly LinkedList<CommandOperation> _deferredProbes = new();

    // A probe is open from its first send until it leaves PendingOperations, which includes the delays before retries.
    private int _openProbes;

    public int Count => _deferredProbes.Count + _commands.Count;

    /// <summary>The oldest command, even if it cannot be sent yet.</summary>
    public CommandOperation? First => (_deferredProbes.First ?? _commands.First)?.Value;

    public void Add(CommandOperation command) => command.Unsent = _commands.AddLast(command);

    public static void Remove(CommandOperation command)
    {
        command.Unsent?.List!.Remove(command.Unsent);
        command.Unsent = null;
    }

    /// <summary>Returns the oldest command that can be sent, or <see langword="null"/> if there is none.</summary>
    public CommandOperation? FindNext()
    {
        if (_openProbes < MaxOpenProbes)
            return First;

        while (_commands.First is { } head && CountsAsProbe(head.Value))
        {
            _commands.Remove(head);
            _deferredProbes.AddLast(head);
        }

        return _commands.First?.Value;
    }

    /// <summary>Returns whether an unsent command is deferred because of the limit on open probes.</summary>
    public bool IsDeferred(CommandOperation command) => command.Unsent?.List == _deferredProbes;

    public void OnOpened(ClientOperation operation)
    {
        if (CountsAsProbe(operation))
            _openProbes++;
    }

    public void OnClosed(ClientOperation operation)
    {
        if (CountsAsProbe(operation))
            _openProbes--;
    }

    public IEnumerator<CommandOperation> GetEnumerator() => _deferredProbes.Concat(_commands).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    // The requests of a burst time out together, so their last attempts also count as probes.
    private static bool CountsAsProbe(ClientOperation operation) => operation is AcquireOperation { IsProbe: true } or AcquireOperation { IsLastAttempt: true };
}
