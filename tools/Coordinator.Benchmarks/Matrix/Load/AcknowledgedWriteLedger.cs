using System.Globalization;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// Records the results that clients received while servers are killed repeatedly: the acknowledged writes, and the
/// highest fencing token of each lock. Tests compare these records with the stored data. This type is thread-safe.
/// </summary>
internal sealed class AcknowledgedWriteLedger
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _acknowledged = [];
    private readonly Dictionary<string, long> _attempted = [];
    private readonly Dictionary<string, long> _tokens = [];
    private readonly List<string> _violations = [];
    private readonly List<string> _uncertain = [];

    public long Writes { get; private set; }

    public long Grants { get; private set; }

    public long Uncertain => UncertainWrites.Count;

    /// <summary>The writes with an unknown outcome, each with its error message.</summary>
    public IReadOnlyList<string> UncertainWrites
    {
        get
        {
            lock (_gate)
            {
                return [.. _uncertain];
            }
        }
    }

    public IReadOnlyList<string> Violations
    {
        get
        {
            lock (_gate)
            {
                return [.. _violations];
            }
        }
    }

    public IReadOnlyList<string> Keys
    {
        get
        {
            lock (_gate)
            {
                return [.. _attempted.Keys.Order(StringComparer.Ordinal)];
            }
        }
    }

    public void Attempt(string key, long value)
    {
        lock (_gate)
        {
            _attempted[key] = value;
        }
    }

    public void Acknowledge(string key, long value)
    {
        lock (_gate)
        {
            _acknowledged[key] = value;
            Writes++;
        }
    }

    private void AddUncertain(string write)
    {
        lock (_gate)
        {
            _uncertain.Add(write);
        }
    }

    /// <summary>
    /// Records a grant, and records a violation unless its token is higher than all earlier tokens of the lock.
    /// </summary>
    public void Grant(string name, long token)
    {
        lock (_gate)
        {
            Grants++;
            if (_tokens.TryGetValue(name, out long highest) && token <= highest)
                _violations.Add($"lock {name}: token {token} after {highest}");
            _tokens[name] = Math.Max(token, _tokens.GetValueOrDefault(name));
        }
    }

    /// <summary>Returns the lowest value that a read starting now is allowed to return.</summary>
    public long AcknowledgedOf(string key)
    {
        lock (_gate)
        {
            return _acknowledged.GetValueOrDefault(key);
        }
    }

    /// <summary>
    /// Checks the result of a read. No earlier acknowledged write may be lost, and no write may be applied twice.
    /// </summary>
    public void Check(string key, long acknowledged, long? value, long version)
    {
        lock (_gate)
        {
            long attempted = _attempted.GetValueOrDefault(key);
            if ((value ?? 0) < acknowledged)
                _violations.Add($"key {key}: {value} is stored, {acknowledged} was acknowledged");
            if ((value ?? 0) > attempted || version > attempted)
                _violations.Add($"key {key}: value {value}, version {version}, but only {attempted} writes were made");
        }
    }

    /// <summary>Writes a value and records the outcome.</summary>
    /// <returns>
    /// <see langword="true"/> if the write was acknowledged, or <see langword="false"/> if its outcome is unknown.
    /// </returns>
    public async Task<bool> WriteAsync(CoordinatorClient client, string key, long value)
    {
        Attempt(key, value);
        try
        {
            await client.Configuration.PutAsync(
                key, value.ToString(CultureInfo.InvariantCulture), cancellationToken: CancellationToken.None);
            Acknowledge(key, value);
            return true;
        }
        catch (CoordinatorOutcomeUnknownException unknown)
        {
            AddUncertain($"{key} = {value}: {unknown.Message}");
            return false;
        }
    }

    /// <summary>Reads every key and checks its value against the ledger.</summary>
    /// <exception cref="SafetyViolationException">The ledger has recorded a violation.</exception>
    public async Task CheckAsync(CoordinatorClient client)
    {
        foreach (string key in Keys)
        {
            long acknowledged = AcknowledgedOf(key);
            ConfigEntry? entry = await client.Configuration.GetAsync(key);
            long? value = entry is null ? null : long.Parse(entry.GetString(), CultureInfo.InvariantCulture);
            Check(key, acknowledged, value, entry?.Version ?? 0);
            // Throw before the next read, whose timeout would make the failure look like a slow machine.
            if (Violations is [_, ..] violations)
                throw new SafetyViolationException(string.Join('\n', violations));
        }
    }
}
