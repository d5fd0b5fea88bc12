using Coordinator.Simulation.Linearizability;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Linearizability;

public sealed class LockSequentialModelTests
{
    private readonly OperationRecorder<LockOperationInput, LockOperationOutput> recorder = new(new FakeTimeProvider());

    [Fact]
    public void Holders_that_take_turns_with_increasing_tokens_are_linearizable()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(Acquire(2), new LockOperationOutput.NotAcquired());
        Run(Acquire(1), new LockOperationOutput.AlreadyHeld());
        int waiting = recorder.Invoke(2, Acquire(2));
        Run(Check, new LockOperationOutput.Holder(1, 4));
        Run(Release(1, 4), new LockOperationOutput.Released());
        recorder.Return(waiting, new LockOperationOutput.Granted(6));
        Run(Release(1, 4), new LockOperationOutput.NotHeld());
        Run(Release(2, 0), new LockOperationOutput.Released());
        Run(Check, new LockOperationOutput.Free());
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void Two_holders_at_once_are_a_violation()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(3)]
    public void A_token_that_does_not_increase_is_a_violation(long token)
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Run(Acquire(2), new LockOperationOutput.Granted(token));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void NotAcquired_while_the_lock_is_free_is_a_violation()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Run(Acquire(2), new LockOperationOutput.NotAcquired());
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_successful_release_with_an_old_token_is_a_violation()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Run(Acquire(1), new LockOperationOutput.Granted(5));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_lock_can_be_granted_again_if_the_session_of_its_holder_may_have_ended()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        recorder.Invoke(1, new LockOperationInput.EndSession(1));
        Run(Check, new LockOperationOutput.Holder(1, 4));
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void Ending_an_unrelated_session_does_not_free_a_held_lock()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        Run(new LockOperationInput.EndSession(3), new LockOperationOutput.Ended());
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void The_end_of_a_session_frees_every_lock_that_it_holds()
    {
        foreach (string name in (string[])["a", "b"])
            Run(new LockOperationInput.Acquire(name, 1), new LockOperationOutput.Granted(4));
        Run(new LockOperationInput.EndSession(1), new LockOperationOutput.Ended());
        foreach (string name in (string[])["a", "b"])
            Run(new LockOperationInput.Look(name), new LockOperationOutput.Free());
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void An_acquire_request_with_an_unknown_outcome_may_hold_the_lock_and_consume_a_token()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        recorder.GiveUp(recorder.Invoke(2, Acquire(2)));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Run(Acquire(3), new LockOperationOutput.NotAcquired());
        Run(Check, new LockOperationOutput.Holder(2, 7));
        recorder.GiveUp(recorder.Invoke(2, Release(2, 0)));
        Run(Acquire(3), new LockOperationOutput.Granted(8));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void Reusing_the_fencing_token_of_an_unacknowledged_lock_grant_is_a_violation()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        recorder.GiveUp(recorder.Invoke(2, Acquire(2)));
        Run(Release(1, 4), new LockOperationOutput.Released());
        Run(Acquire(3), new LockOperationOutput.NotAcquired());
        Run(Release(2, 0), new LockOperationOutput.Released());
        Run(Acquire(3), new LockOperationOutput.Granted(5));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Granting_a_lock_to_an_ended_session_is_a_violation()
    {
        int acquire = recorder.Invoke(1, Acquire(1));
        Run(new LockOperationInput.EndSession(1), new LockOperationOutput.Ended());
        Run(Check, new LockOperationOutput.Free());
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        recorder.Return(acquire, new LockOperationOutput.Granted(8));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void One_unacknowledged_acquire_request_cannot_account_for_a_lock_being_held_twice()
    {
        recorder.GiveUp(recorder.Invoke(1, Acquire(1)));
        Run(Acquire(2), new LockOperationOutput.NotAcquired());
        recorder.Invoke(1, new LockOperationInput.EndSession(1, "l"));
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Run(Release(2, 6), new LockOperationOutput.Released(6));
        Run(Acquire(3), new LockOperationOutput.NotAcquired());
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Withdrawing_a_granted_acquire_request_releases_the_lock()
    {
        Run(new LockOperationInput.Acquire("l", 1, Request: 3), new LockOperationOutput.Granted(4));
        Run(new LockOperationInput.Withdraw("l", 1, Request: 3), new LockOperationOutput.Released(4));
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void Withdrawing_a_different_request_of_the_same_session_does_not_free_the_lock()
    {
        recorder.GiveUp(recorder.Invoke(1, new LockOperationInput.Withdraw("l", 1, Request: 3)));
        Run(new LockOperationInput.Acquire("l", 1, Request: 4), new LockOperationOutput.Granted(4));
        Run(Acquire(2), new LockOperationOutput.Granted(6));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void An_AlreadyHeld_result_is_valid_only_until_the_release_completes()
    {
        Run(Acquire(1), new LockOperationOutput.Granted(4));
        int release = recorder.Invoke(1, Release(1, 0));
        Run(Acquire(1), new LockOperationOutput.AlreadyHeld(4));
        recorder.Return(release, new LockOperationOutput.Released(4));
        Expect(LinearizabilityVerdict.Linearizable);
        Run(Acquire(1), new LockOperationOutput.AlreadyHeld(4));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void The_checker_needs_few_steps_when_an_observed_holder_matches_only_one_acquire_request()
    {
        int[] unheard = [.. Enumerable.Range(10, 40).Select(session => recorder.Invoke(0, Acquire(session)))];
        Run(Check, new LockOperationOutput.Holder(30, 7));
        Run(Release(30, 0), new LockOperationOutput.Released(7));
        Run(Check, new LockOperationOutput.Free());
        LinearizabilityResult result = LinearizabilityChecker.Check(new LockSequentialModel(), recorder.History());
        Assert.Equal(LinearizabilityVerdict.Linearizable, result.Verdict);
        Assert.InRange(result.Steps, 1, unheard.Length);
    }

    private static LockOperationInput Check => new LockOperationInput.Look("l");

    private static LockOperationInput.Acquire Acquire(long session) => new("l", session);

    private static LockOperationInput.Release Release(long session, long token) => new("l", session, token);

    private void Run(LockOperationInput input, LockOperationOutput output) => recorder.Return(recorder.Invoke(0, input), output);

    private void Expect(LinearizabilityVerdict verdict) =>
        Assert.Equal(verdict, LinearizabilityChecker.Check(new LockSequentialModel(), recorder.History()).Verdict);
}
