using System.Threading.Channels;
using Coordinator.Client;
using Coordinator.Hosting;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>Defines what the leader service of one host does, and records each of its leadership terms.</summary>
internal sealed class WorkerScript(Func<HoldingHandle, CancellationToken, Task>? work = null)
{
    private readonly Channel<Term> _terms = Channel.CreateUnbounded<Term>();

    public Func<HoldingHandle, CancellationToken, Task> Work { get; set; } = work ?? UntilReportedAsync;

    /// <summary>Called when a term begins, before the test is notified.</summary>
    public Action<Term> Begun { get; init; } = _ => { };

    public int Terms { get; private set; }

    public static Task UntilReportedAsync(HoldingHandle leadership, CancellationToken stopping) =>
        Task.Delay(Timeout.InfiniteTimeSpan, stopping);

    /// <summary>Waits for the host's next leadership term.</summary>
    public Task<Term> NextAsync() => _terms.Reader.ReadAsync().AsTask().WaitAsync(InProcessGroupFixture.WaitTimeout);

    public async Task RunAsync(HoldingHandle leadership, CancellationToken stopping)
    {
        Term term = new(leadership, stopping);
        Terms++;
        Begun(term);
        _terms.Writer.TryWrite(term);
        try
        {
            await Work(leadership, stopping);
        }
        finally
        {
            term.Ended.SetResult();
        }
    }
}

internal sealed record Term(HoldingHandle Leadership, CancellationToken Stopping)
{
    public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public long Token => Leadership.FencingToken;

    public Task EndedAsync() => Ended.Task.WaitAsync(InProcessGroupFixture.WaitTimeout);
}

/// <summary>The leader service under test. It checks that each term gets its own scoped service.</summary>
internal sealed class TestWorker(WorkerScript script, ScopedPart part) : LeaderBackgroundService
{
    protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
    {
        Assert.False(part.IsDisposed);
        part.Uses++;
        Assert.Equal(1, part.Uses);
        return script.RunAsync(leadership, stoppingToken);
    }
}

internal sealed class ScopedPart : IDisposable
{
    public int Uses { get; set; }

    public bool IsDisposed { get; private set; }

    public void Dispose() => IsDisposed = true;
}
