using System.Net;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>An instance that calls the others directly, as the database lists it.</summary>
/// <param name="Generation">Another one after each start.</param>
/// <param name="AliveAt">Its last sign of life: there is one every 5 s.</param>
internal sealed record ListedInstance(IPEndPoint Place, int Generation, DateTime AliveAt);

/// <summary>
/// Finds another instance that lives and is not reached, as behind a firewall: Orleans tries for minutes, and then names none of them. Invariant:
/// one that has ended, and is only still listed, is not accused: signs of life have to come all the while it is called in vain.
/// </summary>
/// <param name="isReached">Whether another instance answers there. A fault of the database fails it, and says nothing of who is reached.</param>
internal sealed class InstanceReach(Func<IPEndPoint, CancellationToken, Task<bool>> isReached, TimeProvider time)
{
    private const int Active = 3;

    /// <summary>So long that one which only starts, stops or is busy is not accused.</summary>
    private static readonly TimeSpan MissedMin = TimeSpan.FromMinutes(1);

    private readonly HashSet<(IPEndPoint, int)> _reached = [];
    private Dictionary<(IPEndPoint, int), (long Since, DateTime AliveAt)> _missed = [];

    public static async Task<List<ListedInstance>> ReadAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using NpgsqlCommand read = new(
            "SELECT address, port, generation, alive_at FROM member WHERE status = $1 AND alive_at > now() - interval '1 minute'", connection);
        read.Parameters.Add(new NpgsqlParameter { Value = Active });
        await using NpgsqlDataReader rows = await read.ExecuteReaderAsync(cancellationToken);
        List<ListedInstance> listed = [];
        while (await rows.ReadAsync(cancellationToken))
            listed.Add(new ListedInstance(new IPEndPoint(IPAddress.Parse(rows.GetString(0)), rows.GetInt32(1)), rows.GetInt32(2), rows.GetDateTime(3)));
        return listed;
    }

    /// <summary>Calls those that were not reached yet. To be repeated, more than 5 s apart.</summary>
    /// <returns>One that has lived for a minute without being reached; null: there is none.</returns>
    public async Task<IPEndPoint?> CallAsync(IEnumerable<ListedInstance> listed, CancellationToken stopping)
    {
        Dictionary<(IPEndPoint, int), (long Since, DateTime AliveAt)> before = _missed;
        _missed = [];
        ListedInstance[] called = [.. listed.Where(one => !_reached.Contains((one.Place, one.Generation)))];
        bool[] are = await Task.WhenAll(called.Select(one => isReached(one.Place, stopping)));
        IPEndPoint? unreached = null;
        foreach ((ListedInstance one, bool isOne) in called.Zip(are))
        {
            (IPEndPoint, int) key = (one.Place, one.Generation);
            if (isOne)
            {
                _reached.Add(key);
                continue;
            }
            bool hasLived = before.TryGetValue(key, out (long Since, DateTime AliveAt) missed) && missed.AliveAt != one.AliveAt;
            long since = hasLived ? missed.Since : time.GetTimestamp();
            _missed[key] = (since, one.AliveAt);
            if (time.GetElapsedTime(since) >= MissedMin)
                unreached = one.Place;
        }
        return unreached;
    }
}
