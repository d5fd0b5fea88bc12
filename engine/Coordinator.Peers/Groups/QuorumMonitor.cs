using Coordinator.Contracts;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Tells the operator when groups have lost their quorum, with who is missing, and when all have one again: once each, however many groups
/// and peers it is about. Elections are over sooner, and not told.
/// </summary>
internal sealed class QuorumMonitor(TimeProvider time, ILogger log)
{
    private const int NamedMax = 20;

    private readonly Dictionary<HostedGroup, long> _since = [];
    private readonly HashSet<HostedGroup> _told = [];
    private long _begun;

    /// <returns>Whether to look again even if nothing changes.</returns>
    public bool Look(HostedGroup group)
    {
        if (!group.Gateway.IsReady)
        {
            _since.TryAdd(group, time.GetTimestamp());
            return true;
        }
        if (RestsAlone(group))
        {
            // It has to ask them for the answer, and finds out.
            Query question = new() { GetSession = new GetSession { SessionId = 1 }, Identity = new Identity { Operator = true } };
            _ = group.Gateway.QueryAsync(question, CancellationToken.None);
            return true;
        }
        _since.Remove(group);
        if (_told.Remove(group) && _told.Count == 0)
            HostLog.QuorumRegained(log, time.GetElapsedTime(_begun));
        return false;
    }

    /// <summary>To be called when all have been looked at.</summary>
    /// <param name="groups">How many there are.</param>
    public void Tell(int groups)
    {
        // Nobody knows the members of a group that is yet to be founded.
        HostedGroup[] lost = [.. _since.Where(one => !_told.Contains(one.Key) && time.GetElapsedTime(one.Value) > 2 * one.Key.Host.LeaderTimeout
            && one.Key.View().Members.Count > 0).Select(one => one.Key)];
        if (lost.Length == 0)
            return;
        if (_told.Count == 0)
            _begun = lost.Min(group => _since[group]);
        _told.UnionWith(lost);
        string[] missing = [.. lost.SelectMany(group => FindMissing(group.View())).Distinct().Order(StringComparer.Ordinal)];
        HostLog.QuorumLost(
            log, lost.Length, groups,
            missing.Length == 0 ? "no peer, but they don't agree on a leader" : string.Join(", ", missing.Take(NamedMax)) + (missing.Length > NamedMax ? ", …" : ""));
    }

    /// <summary>A leader that rests hears nothing of its followers' end, and would be taken for one with a quorum.</summary>
    private static bool RestsAlone(HostedGroup group) => group.Gateway.Leader()?.Status.IsQuiesced == true
        && group.View().Voters() is var (voters, caughtUp) && caughtUp * 2 <= voters;

    private static IEnumerable<string> FindMissing(GroupView view) =>
        from member in view.Members
        let fact = view.FactOf(member)
        where (member.Voter || member.Outgoing) && (fact is null || !PeerStatusReport.Runs(fact))
        select $"{(member.Silo.Length > 0 ? member.Silo : $"peer {member.PeerId}")} ({(fact is null ? "not heard" : $"{fact.State}: {fact.Detail}".TrimEnd(' ', ':'))})";
}
