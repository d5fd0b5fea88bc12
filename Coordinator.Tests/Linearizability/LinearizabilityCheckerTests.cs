using Coordinator.Simulation.Linearizability;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Linearizability;

public sealed class LinearizabilityCheckerTests
{
    private readonly FakeTimeProvider time = new();
    private readonly OperationRecorder<RegisterOperationInput, RegisterOperationOutput> recorder;

    public LinearizabilityCheckerTests() => recorder = new(time);

    [Fact]
    public void An_empty_history_is_linearizable() => Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);

    [Fact]
    public void A_read_that_sees_the_preceding_write_is_linearizable()
    {
        Write(1);
        Read(1);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);
    }

    [Fact]
    public void A_read_that_sees_an_overwritten_value_is_a_violation()
    {
        Write(1);
        Write(2);
        Read(1);
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Theory]
    [InlineData(null, null, true)]
    [InlineData(null, 1, true)]
    [InlineData(1, 1, true)]
    [InlineData(1, null, false)]
    public void Reads_during_a_write_cannot_see_the_old_value_after_seeing_the_new_value(int? first, int? second, bool legal)
    {
        int write = recorder.Invoke(1, new RegisterOperationInput.Write(1));
        Read(first);
        Read(second);
        recorder.Return(write, new RegisterOperationOutput.Written());
        Assert.Equal(legal ? LinearizabilityVerdict.Linearizable : LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Fact]
    public void Two_compare_and_set_operations_that_expect_the_same_value_cannot_both_succeed()
    {
        Write(1);
        int first = recorder.Invoke(1, new RegisterOperationInput.CompareAndSet(1, 2));
        int second = recorder.Invoke(2, new RegisterOperationInput.CompareAndSet(1, 3));
        recorder.Return(first, new RegisterOperationOutput.Compared(true));
        recorder.Return(second, new RegisterOperationOutput.Compared(true));
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Fact]
    public void A_write_of_unknown_outcome_may_take_effect_long_after_its_client_gave_up()
    {
        recorder.GiveUp(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        Write(1);
        Read(1);
        Read(7);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);
    }

    [Fact]
    public void A_write_of_unknown_outcome_may_never_take_effect()
    {
        Write(1);
        recorder.GiveUp(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        Read(1);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);
    }

    [Fact]
    public void A_write_of_unknown_outcome_takes_effect_at_most_once()
    {
        recorder.GiveUp(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        Read(7);
        Write(1);
        Read(7);
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Fact]
    public void Two_identical_writes_of_unknown_outcome_may_both_take_effect()
    {
        recorder.GiveUp(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        recorder.GiveUp(recorder.Invoke(2, new RegisterOperationInput.Write(7)));
        Read(7);
        Write(1);
        Read(7);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);
    }

    [Fact]
    public void A_write_of_unknown_outcome_cannot_take_effect_before_it_was_invoked()
    {
        Read(7);
        recorder.GiveUp(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Fact]
    public void An_operation_still_running_at_the_end_has_an_unknown_outcome()
    {
        recorder.Invoke(1, new RegisterOperationInput.Write(7));
        Read(7);
        Assert.Equal(LinearizabilityVerdict.Linearizable, Check().Verdict);
    }

    [Fact]
    public void A_write_reported_as_having_no_effect_must_not_be_visible()
    {
        recorder.HadNoEffect(recorder.Invoke(1, new RegisterOperationInput.Write(7)));
        Read(7);
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check().Verdict);
    }

    [Fact]
    public void Exceeding_the_step_budget_by_one_step_gives_an_undecided_verdict()
    {
        for (int i = 0; i < 5; i++)
            recorder.Invoke(i, new RegisterOperationInput.Write(i));
        Read(1);
        Read(9);
        long needed = Check().Steps;
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, Check(needed).Verdict);
        LinearizabilityResult undecided = Check(needed - 1);
        Assert.Equal(LinearizabilityVerdict.Undecided, undecided.Verdict);
        Assert.Single(undecided.Failing);
        Assert.StartsWith("Undecided", undecided.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_long_history_with_many_unknown_writes_takes_few_steps()
    {
        const int Rounds = 5_000;
        for (int i = 0; i < Rounds; i++)
        {
            if (i % 25 == 0)
                recorder.GiveUp(recorder.Invoke(9, new RegisterOperationInput.Write(i)));
            int write = recorder.Invoke(1, new RegisterOperationInput.Write(i));
            int read = recorder.Invoke(2, new RegisterOperationInput.Read());
            recorder.Return(write, new RegisterOperationOutput.Written());
            recorder.Return(read, new RegisterOperationOutput.Value(i));
        }
        LinearizabilityResult result = Check();
        Assert.Equal(LinearizabilityVerdict.Linearizable, result.Verdict);
        Assert.InRange(result.Steps, 2 * Rounds, 4 * Rounds);
    }

    [Fact]
    public void A_violation_report_shows_the_longest_linearizable_prefix()
    {
        Write(1);
        Write(2);
        int during = recorder.Invoke(3, new RegisterOperationInput.Write(3));
        Read(1);
        recorder.Return(during, new RegisterOperationOutput.Written());
        Read(3);
        KeyLinearizabilityResult failing = Assert.Single(Check().Failing);
        Assert.Equal([0, 1], failing.Order.Select(o => o.Id));
        Assert.Equal([3, 2], failing.Stuck.Select(o => o.Id));
        Assert.Equal(
            """
            NotLinearizable: key "register", 5 operations, 5 steps
            The longest linearizable prefix, with 2 operations in a legal order and the state after each:
                  1 [         0         10] client 0   write 1: ok               | 1
                  2 [        10         20] client 0   write 2: ok               | 2
            Operations that are running at the end of the prefix and cannot be placed (the first had to return next):
                  ✗ [        20         30] client 0   read: 1
                  ✗ [        20         30] client 3   write 3: ok
            """,
            failing.Report(10));
        Assert.Contains("… 1 earlier operations …", failing.Report(1), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_key_is_checked_separately_and_the_failing_key_is_reported()
    {
        OperationRecorder<KeyValueOperationInput, KeyValueOperationOutput> keys = new(time);
        keys.Return(keys.Invoke(1, new KeyValueOperationInput.Append("a", "x")), new KeyValueOperationOutput.Done());
        keys.Return(keys.Invoke(1, new KeyValueOperationInput.Append("b", "y")), new KeyValueOperationOutput.Done());
        keys.Return(keys.Invoke(1, new KeyValueOperationInput.Get("a")), new KeyValueOperationOutput.Value("x"));
        keys.Return(keys.Invoke(1, new KeyValueOperationInput.Get("b")), new KeyValueOperationOutput.Value("x"));
        LinearizabilityResult result = LinearizabilityChecker.Check(new KeyValueSequentialModel(), keys.History());
        Assert.Equal(LinearizabilityVerdict.NotLinearizable, result.Verdict);
        Assert.Equal(["a", "b"], result.Partitions.Select(p => p.Key));
        Assert.Equal("b", Assert.Single(result.Failing).Key);
    }

    [Fact]
    public void Event_sequences_that_do_not_form_a_history_are_rejected()
    {
        HistoryEvent<RegisterOperationInput, RegisterOperationOutput> invoked =
            new HistoryEvent<RegisterOperationInput, RegisterOperationOutput>.Invoked(0, 0, 1, new RegisterOperationInput.Read());
        HistoryEvent<RegisterOperationInput, RegisterOperationOutput> ended =
            new HistoryEvent<RegisterOperationInput, RegisterOperationOutput>.GaveUp(0, 0);
        foreach (HistoryEvent<RegisterOperationInput, RegisterOperationOutput>[] events in
            (HistoryEvent<RegisterOperationInput, RegisterOperationOutput>[][])[[ended], [invoked, invoked], [invoked, ended, ended]])
        {
            Assert.Throws<FormatException>(() => LinearizabilityChecker.Check(new RegisterSequentialModel(), events));
        }
    }

    private LinearizabilityResult Check(long maxSteps = LinearizabilityChecker.StepsMaxDefault) =>
        LinearizabilityChecker.Check(new RegisterSequentialModel(), recorder.History(), maxSteps);

    private void Write(int value) => Run(new RegisterOperationInput.Write(value), new RegisterOperationOutput.Written());

    private void Read(int? value) => Run(new RegisterOperationInput.Read(), new RegisterOperationOutput.Value(value));

    private void Run(RegisterOperationInput input, RegisterOperationOutput output)
    {
        int operation = recorder.Invoke(0, input);
        time.Advance(TimeSpan.FromMicroseconds(10));
        recorder.Return(operation, output);
    }
}
