using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Grains;

namespace Coordinator.Silo.Access;

/// <summary>
/// How many watches each identity has open at this silo, over all of its connections, and whether it may have another one. Invariants:
/// what was entered is left once; a session's own watch, by which its client learns of a loss or of its jobs, is not counted, nor is that for
/// releases, which each application has beside that for its settings. Thread-safe.
/// </summary>
internal sealed class WatchQuota(TimeProvider? time = null)
{
    /// <summary>So long after a policy was put the one before may still be kept to.</summary>
    public static readonly TimeSpan KnownFor = TimeSpan.FromSeconds(3);

    private const int KnownMax = 10_000;

    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly ConcurrentDictionary<string, (long? Limit, long At)> _limits = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, int> _open = new(StringComparer.Ordinal);

    /// <summary>Of those who have not said who they are together, if the name is empty.</summary>
    public int OpenOf(string identity) => _open.GetValueOrDefault(identity);

    public static bool IsCounted(Watch watch) => watch.WatchCase is not (Watch.WatchOneofCase.Session or Watch.WatchOneofCase.Jobs)
        && !(watch.Config is { } config && ReleaseNames.IsRelease(config.Key));

    /// <returns>Null: it is open now, and <see cref="Leave"/> has to be called once; otherwise the quota that is used up.</returns>
    public async Task<ExceededQuota?> EnterAsync(GroupGateway group, Identity who, CancellationToken abandoned)
    {
        long? limit = who.Operator ? null : await FindLimitAsync(group, who, abandoned);
        if (_open.AddOrUpdate(who.Name, 1, (_, open) => open + 1) <= (limit ?? long.MaxValue))
            return null;
        Leave(who);
        return new ExceededQuota { Kind = QuotaKind.Watches, Limit = limit!.Value, Identity = who.Name };
    }

    public void Leave(Identity who)
    {
        if (_open.AddOrUpdate(who.Name, 0, (_, open) => open - 1) == 0)
            _open.TryRemove(KeyValuePair.Create(who.Name, 0));
    }

    /// <summary>From a replica here, without a quorum. Where the group can't say, what it has said last counts, or nothing.</summary>
    private async Task<long?> FindLimitAsync(GroupGateway group, Identity who, CancellationToken abandoned)
    {
        string key = $"{who.Name}\n{string.Join('\n', who.Groups)}";
        bool isKnown = _limits.TryGetValue(key, out (long? Limit, long At) known);
        if (isKnown && _time.GetElapsedTime(known.At) < KnownFor)
            return known.Limit;
        QueryAnswer answer = await group.QueryAsync(
            new Query { Serializable = true, Identity = who, ListQuotas = new ListQuotas { Own = true } }, abandoned);
        if (answer.Error != ErrorCode.Ok)
            return known.Limit;
        QuotaAmount? watches = answer.Quotas.Where(use => !use.HasPrefix).SelectMany(use => use.Amounts)
            .FirstOrDefault(amount => amount is { Kind: QuotaKind.Watches, HasLimit: true });
        long? limit = answer.QuotasEnforced ? watches?.Limit : null;
        if (_limits.Count >= KnownMax)
            _limits.Clear();
        _limits[key] = (limit, _time.GetTimestamp());
        return limit;
    }
}
