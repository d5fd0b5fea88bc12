using System.Collections.Concurrent;
using Coordinator.Contracts;

namespace Coordinator.Silo.Links;

/// <summary>
/// The requests that the other silo has forwarded to this one over one link. Invariant: when <see cref="EndAsync"/> has
/// ended, none is worked on any more.
/// </summary>
internal sealed class ForwardedCalls(LinkOutbox outbox, LinkContext context, string silo)
{
    // Answers up to this size are sent whatever else waits. They are as many as requests at the most.
    private const int SmallBytesMax = 4096;

    private readonly ConcurrentDictionary<long, (CancellationTokenSource Abandoned, Task Work)> _open = new();
    private readonly ForwardLimits _limits = new(context.Options);

    /// <returns>Null, or what is wrong: the link can't be used any further.</returns>
    public string? Begin(long id, ForwardedRequest request)
    {
        if (request.RequestCase == ForwardedRequest.RequestOneofCase.None)
        {
            Reply(id, ForwardedAnswers.Failed(ErrorCode.InvalidRequest, "This silo does not know such a request."));
            return null;
        }
        bool waits = ForwardLimits.Waits(request);
        if (!_limits.TryEnter(waits))
        {
            Reply(id, ForwardedAnswers.Failed(ErrorCode.Overloaded, "Too many forwarded requests are open."));
            return null;
        }
        CancellationTokenSource abandoned = new();
        TaskCompletionSource work = new(TaskCreationOptions.RunContinuationsAsynchronously);
        if (!_open.TryAdd(id, (abandoned, work.Task)))
        {
            abandoned.Dispose();
            _limits.Leave(waits);
            return $"Two open requests have the number {id}.";
        }
        ForwardedCall call = new(silo, request, answer => Reply(id, answer), abandoned.Token);
        _ = Task.Run(() => WorkAsync(id, call, waits, work));
        return null;
    }

    public void Abandon(long id)
    {
        if (_open.TryGetValue(id, out (CancellationTokenSource Abandoned, Task) open))
            Cancel(open.Abandoned);
    }

    public async Task EndAsync()
    {
        foreach ((CancellationTokenSource abandoned, _) in _open.Values)
            Cancel(abandoned);
        await Task.WhenAll(_open.Values.Select(open => open.Work));
    }

    private async Task WorkAsync(long id, ForwardedCall call, bool waits, TaskCompletionSource work)
    {
        try
        {
            await context.Handlers.Answer(call);
        }
        catch (OperationCanceledException) when (call.Abandoned.IsCancellationRequested)
        {
            // Nobody waits for an answer.
        }
        catch (Exception e)
        {
            context.Log.ForwardedFailed(e, silo);
            call.Fail(ErrorCode.OutcomeUnknown, "The request failed in the silo that it was forwarded to.");
        }
        finally
        {
            if (_open.TryRemove(id, out (CancellationTokenSource Abandoned, Task) open))
                open.Abandoned.Dispose();
            _limits.Leave(waits);
            work.SetResult();
        }
    }

    /// <summary>
    /// Always answers: whoever is told nothing waits. Large answers that don't fit what waits are told as lost, which says to ask again,
    /// and take neither the small ones with them, grants and keep-alives, nor the link, which carries Raft too.
    /// </summary>
    private void Reply(long id, ForwardedAnswer answer)
    {
        int bytes = answer.CalculateSize();
        if (bytes > context.Options.FrameBytesMax / 2)
        {
            // To ask again would not help. What was asked for is done, unless it was a read.
            answer = ForwardedAnswers.Failed(
                answer.Query is null ? ErrorCode.OutcomeUnknown : ErrorCode.AnswerTooLarge, "The answer is too large to be handed back.");
            bytes = 0;
        }
        LinkFrame frame = new() { CorrelationId = id, Answer = answer };
        if (outbox.TryForward(frame))
            return;
        if (bytes > SmallBytesMax)
            frame.Answer = ForwardedAnswers.Failed(ErrorCode.OutcomeUnknown, "The answer does not fit what waits for this silo.");
        outbox.Send(frame);
    }

    private static void Cancel(CancellationTokenSource abandoned)
    {
        try
        {
            abandoned.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // It has ended in this moment.
        }
    }
}
