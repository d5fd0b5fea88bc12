namespace Coordinator.Client.Machine;

/// <summary>
/// The effects that the state machine has produced and the client loop has not executed yet, in order.
/// </summary>
internal sealed class PendingClientEffects
{
    private List<ClientEffect> _effects = [];
    private List<ClientEffect> _spare = [];

    public void Add(ClientEffect effect) => _effects.Add(effect);

    public void Log(ClientDiagnosticEvent happened) => Add(new ClientEffect.Logged(happened));

    /// <summary>
    /// Returns the effects that were added since the last call. The list is reused, so the caller must process it
    /// before taking effects again.
    /// </summary>
    public IReadOnlyList<ClientEffect> Take()
    {
        List<ClientEffect> taken = _effects;
        (_effects, _spare) = (_spare, taken);
        _effects.Clear();
        return taken;
    }
}
