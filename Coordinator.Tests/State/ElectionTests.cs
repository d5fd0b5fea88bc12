using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class ElectionTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;
    private readonly long _c;

    public ElectionTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
        _c = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void The_first_candidate_becomes_leader_and_later_candidates_are_queued()
    {
        long token = Campaign(_a, "host-a").Result.Token;
        Assert.Equal([new ElectionChanged("e", _a, token, "host-a")], _group.Effects.ElectionsChanged);
        Campaign(_b, "host-b");
        Assert.Empty(_group.Effects.ElectionsChanged);

        LockInfo election = _group.Info(HoldingKind.Election, "e")!;
        Assert.Equal((_a, "host-a"), (election.Holders[0].SessionId, election.Holders[0].Value));
        Assert.Equal([(_b, "host-b")], election.Waiters.Select(waiter => (waiter.SessionId, waiter.Value)));
    }

    [Fact]
    public void A_leader_that_resigns_or_dies_is_replaced_by_the_next_candidate_in_one_event()
    {
        Campaign(_a, "host-a");
        Campaign(_b, "host-b");
        Campaign(_c, "host-c");

        _group.Apply(new Command
        {
            SessionId = _a,
            ReleaseLock = new ReleaseLock { Kind = HoldingKind.Election, Name = "e" },
        });
        Assert.Equal([new ElectionChanged("e", _b, _group.LastIndex, "host-b")], _group.Effects.ElectionsChanged);

        _group.End(_b);
        Assert.Equal([new ElectionChanged("e", _c, _group.LastIndex, "host-c")], _group.Effects.ElectionsChanged);
        _group.End(_c);
        Assert.Equal([new ElectionChanged("e", 0, 0, "")], _group.Effects.ElectionsChanged);
    }

    [Fact]
    public void Only_the_leader_can_proclaim_a_new_value()
    {
        long token = Campaign(_a, "old").Result.Token;
        Campaign(_b, "other");
        StateGroup.IsRejected(Proclaim(_b, "mine"), ErrorCode.LockNotHeld);
        StateGroup.IsRejected(Proclaim(_a, "late", token: 1), ErrorCode.LockNotHeld);

        Assert.Equal(Outcome.Done, Proclaim(_a, "new", token).Result.Outcome);

        Assert.Equal([new ElectionChanged("e", _a, token, "new")], _group.Effects.ElectionsChanged);
    }

    [Fact]
    public void A_leader_can_hand_over_to_a_named_candidate_regardless_of_its_queue_position()
    {
        long token = Campaign(_a, "host-a").Result.Token;
        Campaign(_b, "host-b");
        Campaign(_c, "host-c");
        long waitOfC = _group.LastIndex;

        ApplyResult handedOver = HandOver(_a, to: _c);

        Assert.Equal((Outcome.Released, token), (handedOver.Result.Outcome, handedOver.Result.Token));
        _group.WaitEnded(waitOfC, Outcome.Granted, _group.LastIndex);
        Assert.Equal([new ElectionChanged("e", _c, _group.LastIndex, "host-c")], _group.Effects.ElectionsChanged);
        Assert.Equal([_b], _group.Info(HoldingKind.Election, "e")!.Waiters.Select(waiter => waiter.SessionId));
    }

    [Fact]
    public void A_handover_to_a_session_that_is_not_a_candidate_fails_and_keeps_the_leader()
    {
        Campaign(_a, "host-a");

        StateGroup.IsRejected(HandOver(_a, to: _b), ErrorCode.CandidateNotFound);
        StateGroup.IsRejected(HandOver(_b, to: _a), ErrorCode.LockNotHeld);

        Assert.Equal(_a, _group.Info(HoldingKind.Election, "e")!.Holders[0].SessionId);
    }

    [Fact]
    public void A_requested_handover_takes_effect_only_when_the_leader_resigns()
    {
        long token = CampaignAll();

        Assert.Equal(token, RequestHandOver(to: _c).Result.Token);

        Assert.Equal(token, Assert.Single(_group.Effects.ReleasesRequested).Token);
        Assert.Empty(_group.Effects.ElectionsChanged);
        _group.Apply(new Command { SessionId = _a, ReleaseLock = new ReleaseLock { Kind = HoldingKind.Election, Name = "e" } });
        Assert.Equal(_c, Assert.Single(_group.Effects.ElectionsChanged).LeaderSessionId);
    }

    [Fact]
    public void The_candidate_of_the_latest_request_stays_first_in_a_snapshot()
    {
        CampaignAll();
        long d = _group.Create();
        Campaign(d, "host-d");

        RequestHandOver(to: _c);
        RequestHandOver(to: d);

        Assert.Equal([d, _b, _c], CandidatesIn(_group));
        Assert.Equal([d, _b, _c], CandidatesIn(_group.Copy()));
    }

    [Fact]
    public void A_rejected_handover_request_changes_nothing()
    {
        StateGroup.IsRejected(RequestHandOver(to: _c), ErrorCode.LockNotFound);
        long token = CampaignAll();

        StateGroup.IsRejected(RequestHandOver(to: _c, token + 1), ErrorCode.LockNotFound);
        StateGroup.IsRejected(RequestHandOver(to: _a), ErrorCode.CandidateNotFound);

        Assert.Empty(_group.Effects.ReleasesRequested);
        Assert.Equal([_b, _c], CandidatesIn(_group));
    }

    [Theory]
    [InlineData(15, false, false)]
    [InlineData(16, true, false)]
    [InlineData(16, false, true)]
    public void A_handover_over_HTTP_is_a_request_if_the_session_belongs_to_a_native_client(int level, bool isHttpSession, bool isRequest)
    {
        StateGroup group = new(CoordinationState.Create(StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: level));
        long leader = group.Apply(new Command { OverHttp = isHttpSession, CreateSession = new CreateSession { TtlUs = StateGroup.Second } }).Result.SessionId;
        long candidate = group.Create();
        foreach (long session in new[] { leader, candidate })
            group.Acquire(session, new AcquireLock { Kind = HoldingKind.Election, Name = "e", WaitUs = StateGroup.Unbounded });

        group = group.Copy();
        ApplyResult result = group.Apply(new Command { SessionId = leader, OverHttp = true, HandOver = new HandOver { Name = "e", ToSessionId = candidate } });

        Assert.Equal(isRequest ? Outcome.Done : Outcome.Released, result.Result.Outcome);
        Assert.Equal(isRequest ? leader : candidate, group.Info(HoldingKind.Election, "e")!.Holders[0].SessionId);
    }

    private static IEnumerable<long> CandidatesIn(StateGroup group) => group.Info(HoldingKind.Election, "e")!.Waiters.Select(waiter => waiter.SessionId);

    private long CampaignAll()
    {
        long token = Campaign(_a, "host-a").Result.Token;
        Campaign(_b, "host-b");
        Campaign(_c, "host-c");
        return token;
    }

    private ApplyResult RequestHandOver(long to, long token = 0) =>
        _group.Apply(new Command { RequestHandOver = new RequestHandOver { Name = "e", Token = token, ToSessionId = to } });

    private ApplyResult Campaign(long session, string value) => _group.Acquire(
        session,
        new AcquireLock { Kind = HoldingKind.Election, Name = "e", Value = value, WaitUs = StateGroup.Unbounded });

    private ApplyResult Proclaim(long session, string value, long token = 0) => _group.Apply(new Command
    {
        SessionId = session,
        Proclaim = new Proclaim { Name = "e", Token = token, Value = value },
    });

    private ApplyResult HandOver(long session, long to) => _group.Apply(new Command
    {
        SessionId = session,
        HandOver = new HandOver { Name = "e", ToSessionId = to },
    });
}
