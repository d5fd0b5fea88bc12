namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// A counter outside the server that is protected by a lock and checks fencing tokens. Callers read the counter and
/// then write it in a separate step. Only the lock prevents concurrent updates, and only the token check stops a holder
/// that has lost the lock. This type is thread-safe.
/// </summary>
internal sealed class FencedCounter(string name)
{
    private readonly Lock _gate = new();
    private readonly List<string> _violations = [];
    private long _counter;
    private long _highest;

    public string Name => name;

    public long Updates { get; private set; }

    /// <summary>
    /// The number of accesses that were rejected because a holder with a higher fencing token had already used the
    /// resource.
    /// </summary>
    public long Rejected { get; private set; }

    public IReadOnlyList<string> Violations
    {
        get
        {
            lock (_gate)
            {
                string lost = $"{name}: {Updates} updates were accepted, and the counter is at {_counter}";
                return _counter == Updates ? [.. _violations] : [.. _violations, lost];
            }
        }
    }

    /// <summary>
    /// Reads the counter. This must be the first access with the given fencing token. Returns <see langword="null"/> if
    /// a higher token has already been used.
    /// </summary>
    public long? Read(long token)
    {
        lock (_gate)
        {
            if (token < _highest)
            {
                Rejected++;
                return null;
            }
            if (token == _highest)
                _violations.Add($"{name}: token {token} was granted twice");
            _highest = token;
            return _counter;
        }
    }

    public void Write(long token, long value)
    {
        lock (_gate)
        {
            if (token < _highest)
            {
                Rejected++;
                return;
            }
            _counter = value;
            Updates++;
        }
    }
}
