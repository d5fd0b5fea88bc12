using System.Collections;

namespace Coordinator.Client.Machine;

/// <summary>The commands that are waiting for a session, or for room in its request window.</summary>
/// <remarks>
/// <para>An acquire request that finds all wait slots in use becomes a probe (<see cref="AcquireOperation.IsProbe"/>),
/// which makes one attempt without waiting. A burst of acquire requests consists mostly of probes. A try-acquire
/// request is not a probe, and stays in this queue only until its short timeout.</para>
/// <para>Invariant: the probes keep their order, and so do the other commands. Those commands overtake the probes,
/// except that one probe can always be open.</para>
/// </remarks>
internal sealed class UnsentCommandQueue : IReadOnlyCollection<CommandOperation>
{
    /// <summary>
    /// The number of probes that can be open at a time. The rest of the request window, and of the server's limit on
    /// open requests, remains available for other calls.
    /// </summary>
    public const int MaxOpenProbes = 512;

    private readonly LinkedList<CommandOperation> _returnedProbes = new();
    private readonly LinkedList<CommandOperation> _probes = new();
    private readonly LinkedList<CommandOperation> _otherCommands = new();

    // A probe is open from its first send until it leaves PendingOperations, which includes the delays before retries.
    private int _openProbes;

    public int Count => _otherCommands.Count + _returnedProbes.Count + _probes.Count;

    /// <summary>Any command, even if it cannot be sent yet.</summary>
    public CommandOperation? First => _otherCommands.First?.Value ?? FirstProbe;

    private CommandOperation? FirstProbe => (_returnedProbes.First ?? _probes.First)?.Value;

    public void Add(CommandOperation command) => command.Unsent = (CountsAsProbe(command) ? _probes : _otherCommands).AddLast(command);

    /// <summary>Adds a command that needs another session. A probe stays ahead of the later probes.</summary>
    public void AddAgain(CommandOperation command) => command.Unsent = (CountsAsProbe(command) ? _returnedProbes : _otherCommands).AddLast(command);

    public static void Remove(CommandOperation command)
    {
        command.Unsent?.List!.Remove(command.Unsent);
        command.Unsent = null;
    }

    /// <summary>Returns the command to send next, or <see langword="null"/> if none can be sent.</summary>
    public CommandOperation? FindNext()
    {
        // Without this exception, a steady load of other commands would starve the probes.
        if (_openProbes == 0 && FirstProbe is { } onlyProbe)
            return onlyProbe;

        if (_otherCommands.First is { } command)
            return command.Value;

        return _openProbes < MaxOpenProbes ? FirstProbe : null;
    }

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

    public IEnumerator<CommandOperation> GetEnumerator() => _otherCommands.Concat(_returnedProbes).Concat(_probes).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    // The requests of a burst time out together, so their last attempts also count as probes.
    private static bool CountsAsProbe(ClientOperation operation) => operation is AcquireOperation { IsProbe: true } or AcquireOperation { IsLastAttempt: true };
}
