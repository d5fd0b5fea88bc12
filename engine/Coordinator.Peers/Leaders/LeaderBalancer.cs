using Coordinator.Contracts;
using Coordinator.Raft;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Moves leaders from this silo to silos that lead fewer groups: a few at a time, then it looks at the result. Invariants:
/// nothing moves while any group lacks a voter or a learner lags, since leaders have more urgent work then; and a silo is
/// counted by what it reports itself, so it gets no more leaders before it reports those that it was given.
/// </summary>
internal sealed class LeaderBalancer : IAsyncDisposable
{
    /// <summary>
    /// While leaders move, this silo may be the next to give some away: it checks this many times as often.
    /// </summary>
    private const int LooksWhileMoving = 10;

    private readonly IReadOnlyList<HostedGroup> _groups;
    private readonly LeaderBalancerContext _silo;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _running;

    public LeaderBalancer(IReadOnlyList<HostedGroup> groups, LeaderBalancerContext silo, TimeProvider time, ILogger log)
    {
        _groups = groups;
        _silo = silo;
        _time = time;
        _log = log;
        _running = Task.Run(RunAsync);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
    }

    private async Task RunAsync()
    {
        LeaderDistribution? before = null;
        TimeSpan pause = _silo.Interval;
        try
        {
            while (true)
            {
                await Task.Delay(Drawn(pause), _time, _stopping.Token);
                if (before is { Plan.IsUneven: false } && before.IsUpToDate(_silo, _groups))
                    continue;
                LeaderDistribution? now = LeaderDistribution.At(_silo, _groups);
                // Uneven twice in a row: a leader that was elected a moment ago is not moved.
                bool goesOn = now is { Plan.IsUneven: true } && before is { Plan.IsUneven: true };
                bool isMoving = goesOn && (await MoveAsync(now!.Plan.Steps) | now.DiffersFrom(before!));
                pause = isMoving ? _silo.Interval / LooksWhileMoving
                    : goesOn ? ExponentialBackoff.GetDelay(pause, _silo.Interval, doublings: 1) : _silo.Interval;
                before = now;
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // A transfer that has begun completes without this silo.
        }
    }

    /// <summary>Random, so that silos do not act at the same time, nor keep repeating the same pattern.</summary>
    private static TimeSpan Drawn(TimeSpan pause) => pause * (0.8 + (0.4 * Random.Shared.NextDouble()));

    /// <summary>Moves one leader after another, and stops at the first that is not confirmed.</summary>
    /// <returns>Whether any was moved.</returns>
    private async Task<bool> MoveAsync(IReadOnlyList<LeaderMove> steps)
    {
        bool any = false;
        foreach (LeaderMove step in steps)
        {
            HostedGroup group = _groups[step.Group];
            if (!_groups.All(one => one.View().AllCaughtUp))
                break;
            if (!group.IsSettledHere())
                continue;
            if (!await MoveAsync(group, step))
                break;
            any = true;
        }
        return any;
    }

    private async Task<bool> MoveAsync(HostedGroup group, LeaderMove step)
    {
        MemberFact? member = group.View().Members.FirstOrDefault(one => one.Voter && _silo.SiloOf(group, one) == step.Silo);
        if (member is null
            || await group.TransferLeader(group.Host.LeaderTimeout).ToAsync(new PeerId(member.PeerId), _stopping.Token) is not null)
        {
            return false;
        }

        HostLog.LeaderSpread(_log, step.Group, step.Silo, step.Difference);
        return true;
    }
}
