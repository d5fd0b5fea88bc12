using Coordinator.Simulation.Linearizability;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Linearizability;

public sealed class ConfigKeySequentialModelTests
{
    private readonly OperationRecorder<ConfigOperationInput, ConfigOperationOutput> recorder = new(new FakeTimeProvider());

    private static ConfigOperationInput Get => new ConfigOperationInput.Get("k");

    private static ConfigOperationInput Delete => new ConfigOperationInput.Delete("k");

    private static ConfigOperationInput.Transact PutOrDelete(string expected, string value) => new ConfigOperationInput.Transact(
        "k", new ConfigKeyCondition.ValueIs(expected), new ConfigTransactionAction.Put(value), new ConfigTransactionAction.Delete());

    [Fact]
    public void A_sequential_key_lifecycle_is_linearizable()
    {
        Run(Get, new ConfigOperationOutput.NotFound());
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 5));
        Run(Get, new ConfigOperationOutput.Found("a", 1, 5));
        Run(PutIf(new ConfigKeyCondition.VersionIs(1), "b"), new ConfigOperationOutput.Stored(2, 7));
        Run(PutIf(new ConfigKeyCondition.ValueIs("a"), "c"), new ConfigOperationOutput.Differed());
        Run(Delete, new ConfigOperationOutput.Deleted(8));
        Run(Delete, new ConfigOperationOutput.NotFound());
        Run(PutIf(new ConfigKeyCondition.RevisionIs(0), "d"), new ConfigOperationOutput.Stored(1, 9));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void A_stale_read_is_a_violation()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        Run(Put("b"), new ConfigOperationOutput.Stored(2, 2));
        Run(Get, new ConfigOperationOutput.Found("a", 1, 1));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Theory]
    [InlineData(1, 6)]
    [InlineData(3, 6)]
    [InlineData(2, 5)]
    [InlineData(2, 4)]
    public void A_put_that_repeats_or_skips_a_version_or_lowers_the_revision_is_a_violation(long version, long revision)
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 5));
        Run(Put("b"), new ConfigOperationOutput.Stored(version, revision));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Losing_an_acknowledged_put_is_a_violation()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        Run(Get, new ConfigOperationOutput.NotFound());
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Two_conditional_puts_on_one_version_cannot_both_succeed()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        int first = recorder.Invoke(1, PutIf(new ConfigKeyCondition.VersionIs(1), "b"));
        int second = recorder.Invoke(2, PutIf(new ConfigKeyCondition.VersionIs(1), "c"));
        recorder.Return(first, new ConfigOperationOutput.Stored(2, 2));
        recorder.Return(second, new ConfigOperationOutput.Stored(3, 3));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_conditional_delete_and_a_put_on_one_version_cannot_both_succeed()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        int first = recorder.Invoke(1, new ConfigOperationInput.CompareAndDelete("k", new ConfigKeyCondition.VersionIs(1)));
        int second = recorder.Invoke(2, PutIf(new ConfigKeyCondition.RevisionIs(1), "c"));
        recorder.Return(first, new ConfigOperationOutput.Deleted(2));
        recorder.Return(second, new ConfigOperationOutput.Stored(2, 3));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Theory]
    [InlineData(true, 2, true)]
    [InlineData(false, 2, false)]
    [InlineData(true, 1, false)]
    public void A_transaction_is_linearizable_only_with_the_correct_branch_and_a_new_revision(
        bool isThen, long revision, bool isLinearizable)
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        Run(PutOrDelete("a", "b"), new ConfigOperationOutput.Transacted(isThen, revision, Reported: null));
        Expect(isLinearizable ? LinearizabilityVerdict.Linearizable : LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Two_transactions_that_replace_the_same_expected_value_cannot_both_succeed()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        int first = recorder.Invoke(1, PutOrDelete("a", "b"));
        int second = recorder.Invoke(2, PutOrDelete("a", "c"));
        recorder.Return(first, new ConfigOperationOutput.Transacted(true, 2, new ConfigOperationOutput.Stored(2, 2)));
        recorder.Return(second, new ConfigOperationOutput.Transacted(true, 3, new ConfigOperationOutput.Stored(3, 3)));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void Seeing_an_effect_of_a_skipped_transaction_branch_is_a_violation()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        Run(PutOrDelete("b", "c"), new ConfigOperationOutput.Transacted(false, 2, new ConfigOperationOutput.Deleted(2)));
        Run(Get, new ConfigOperationOutput.Found("c", 2, 2));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_later_read_reveals_the_outcome_of_a_transaction_that_got_no_response()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 5));
        recorder.GiveUp(recorder.Invoke(1, PutOrDelete("a", "b")));
        Run(Get, new ConfigOperationOutput.Found("b", 2, 9));
        Run(PutOrDelete("a", "c"), new ConfigOperationOutput.Transacted(true, 10, Reported: null));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_read_only_transaction_can_report_a_revision_created_by_writes_to_other_keys()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 5));
        var look = new ConfigOperationInput.Transact("k", new ConfigKeyCondition.VersionIs(1), new ConfigTransactionAction.Get(), Else: null);
        Run(look, new ConfigOperationOutput.Transacted(true, 8, new ConfigOperationOutput.Found("a", 1, 5)));
        Run(Get, new ConfigOperationOutput.Found("a", 1, 5));
        Run(Put("b"), new ConfigOperationOutput.Stored(2, 9));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void A_put_with_an_unknown_outcome_can_increment_the_key_version()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 5));
        recorder.GiveUp(recorder.Invoke(1, Put("b")));
        Run(Get, new ConfigOperationOutput.Found("b", 2, 9));
        Run(Put("c"), new ConfigOperationOutput.Stored(3, 10));
        Expect(LinearizabilityVerdict.Linearizable);
    }

    [Fact]
    public void A_revision_cannot_change_once_it_has_been_observed()
    {
        recorder.GiveUp(recorder.Invoke(1, Put("b")));
        Run(Get, new ConfigOperationOutput.Found("b", 1, 9));
        Run(Get, new ConfigOperationOutput.Found("b", 1, 8));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_put_applied_twice_is_a_violation()
    {
        recorder.GiveUp(recorder.Invoke(1, Put("b")));
        Run(Get, new ConfigOperationOutput.Found("b", 2, 9));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Theory]
    [InlineData(4, 5, true)]
    [InlineData(4, 4, false)]
    public void A_successful_conditional_put_reveals_the_revision_of_an_earlier_unacknowledged_put(long reported, long next, bool legal)
    {
        recorder.GiveUp(recorder.Invoke(1, Put("b")));
        Run(PutIf(new ConfigKeyCondition.RevisionIs(reported), "c"), new ConfigOperationOutput.Stored(2, next));
        Expect(legal ? LinearizabilityVerdict.Linearizable : LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void The_checker_needs_few_steps_when_a_read_value_matches_only_one_put()
    {
        Run(Put("a"), new ConfigOperationOutput.Stored(1, 1));
        for (int i = 0; i < 40; i++)
            recorder.GiveUp(recorder.Invoke(1, Put($"b{i}")));
        Run(Get, new ConfigOperationOutput.Found("b20", 3, 9));
        Run(Put("c"), new ConfigOperationOutput.Stored(4, 10));
        LinearizabilityResult result = LinearizabilityChecker.Check(new ConfigKeySequentialModel(), recorder.History());
        Assert.Equal(LinearizabilityVerdict.Linearizable, result.Verdict);
        Assert.InRange(result.Steps, 1, 100);
    }

    [Fact]
    public void A_put_observed_by_a_read_must_take_effect_before_the_read_returns()
    {
        recorder.GiveUp(recorder.Invoke(1, Put("a")));
        Run(Get, new ConfigOperationOutput.Found("a", 1, 1));
        Run(Put("b"), new ConfigOperationOutput.Stored(2, 2));
        Run(Get, new ConfigOperationOutput.Found("a", 3, 3));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    [Fact]
    public void A_real_value_is_not_mistaken_for_the_placeholder_for_unread_values()
    {
        Run(Put("…"), new ConfigOperationOutput.Stored(1, 1));
        Run(Get, new ConfigOperationOutput.Found("…", 1, 1));
        recorder.GiveUp(recorder.Invoke(1, Put("a")));
        Run(Get, new ConfigOperationOutput.Found("…", 2, 2));
        Expect(LinearizabilityVerdict.NotLinearizable);
    }

    private static ConfigOperationInput.Put Put(string value) => new("k", value);

    private static ConfigOperationInput.CompareAndSet PutIf(ConfigKeyCondition expected, string value) =>
        new("k", expected, value);

    private void Run(ConfigOperationInput input, ConfigOperationOutput output) => recorder.Return(recorder.Invoke(0, input), output);

    private void Expect(LinearizabilityVerdict verdict) =>
        Assert.Equal(verdict, LinearizabilityChecker.Check(new ConfigKeySequentialModel(), recorder.History()).Verdict);
}
