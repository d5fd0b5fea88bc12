using Coordinator.Simulation.Linearizability;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Linearizability;

public sealed class OperationRecorderTests
{
    [Fact]
    public async Task Threads_that_share_a_real_lock_produce_a_linearizable_history()
    {
        const int Clients = 4;
        const int Rounds = 200;
        OperationRecorder<LockOperationInput, LockOperationOutput> recorder = new(TimeProvider.System);
        long holder = 0;
        long token = 0;
        await Task.WhenAll(Enumerable.Range(1, Clients).Select(client => Task.Run(() =>
        {
            for (int i = 0; i < Rounds; i++)
            {
                int acquire = recorder.Invoke(client, new LockOperationInput.Acquire("l", client));
                if (Interlocked.CompareExchange(ref holder, client, 0) != 0)
                {
                    recorder.Return(acquire, new LockOperationOutput.NotAcquired());
                    continue;
                }
                long mine = ++token;
                recorder.Return(acquire, new LockOperationOutput.Granted(mine));
                int release = recorder.Invoke(client, new LockOperationInput.Release("l", client, mine));
                Volatile.Write(ref holder, 0);
                recorder.Return(release, new LockOperationOutput.Released());
            }
        })));
        IReadOnlyList<HistoryEvent<LockOperationInput, LockOperationOutput>> history = recorder.History();
        Assert.Equal(history.Select(e => e.AtUs).Order(), history.Select(e => e.AtUs));
        Assert.Equal(2 * ((Clients * Rounds) + token), history.Count);
        LinearizabilityResult result = LinearizabilityChecker.Check(new LockSequentialModel(), history);
        Assert.True(result.Verdict == LinearizabilityVerdict.Linearizable, result.ToString());
    }

    [Fact]
    public void An_operation_can_be_completed_only_once()
    {
        OperationRecorder<RegisterOperationInput, RegisterOperationOutput> recorder = new(new FakeTimeProvider());
        int operation = recorder.Invoke(1, new RegisterOperationInput.Read());
        recorder.GiveUp(operation);
        Assert.Throws<InvalidOperationException>(() => recorder.Return(operation, new RegisterOperationOutput.Value(1)));
        Assert.Throws<InvalidOperationException>(() => recorder.HadNoEffect(operation + 1));
        Assert.Equal(2, recorder.History().Count);
    }
}
