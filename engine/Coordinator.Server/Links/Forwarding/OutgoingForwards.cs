using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Coordinator.Contracts;

namespace Coordinator.Silo.Links;

/// <summary>
/// The requests that this silo has forwarded over one link and that are not answered yet. Invariant: each ends once, with
/// a last answer, its caller's leaving, or a failure when the link is lost; nothing is ever sent twice (rule 15).
/// </summary>
internal sealed class OutgoingForwards(LinkOutbox outbox, LinkOptions options, string silo)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<long, Channel<ForwardedAnswer>> _open = [];
    private readonly ForwardLimits _limits = new(options);
    private long _lastId;
    private bool _lost;

    /// <summary>Sends the request, and gives its answers as they come.</summary>
    public async IAsyncEnumerable<ForwardedAnswer> AskAsync(
        ForwardedRequest request, [EnumeratorCancellation] CancellationToken abandoned)
    {
        Channel<ForwardedAnswer> answers = Channel.CreateBounded<ForwardedAnswer>(options.UnreadAnswersMax + 1);
        bool waits = ForwardLimits.Waits(request);
        if (!_limits.TryEnter(waits))
        {
            yield return ForwardedAnswers.Failed(ErrorCode.Overloaded, $"Too many requests to silo {silo} are open.");
            yield break;
        }
        long id = 0;
        try
        {
            if (!TryOpen(answers, out id))
            {
                yield return NotReached(silo);
                yield break;
            }
            if (!outbox.TryForward(new LinkFrame { CorrelationId = id, Request = request }))
            {
                Close(id);
                yield return NotSent();
                yield break;
            }
            await foreach (ForwardedAnswer answer in answers.Reader.ReadAllAsync(abandoned))
                yield return answer;
        }
        finally
        {
            if (Close(id))
                outbox.Send(new LinkFrame { CorrelationId = id, Abandon = new Abandon() });
            _limits.Leave(waits);
        }
    }

    /// <summary>Takes an answer that came; one that nobody waits for any longer is dropped.</summary>
    public void AnswerReceived(long id, ForwardedAnswer answer)
    {
        Channel<ForwardedAnswer>? answers;
        lock (_lock)
        {
            if (!_open.TryGetValue(id, out answers))
                return;
        }
        bool overflows = answers.Reader.Count >= options.UnreadAnswersMax;
        answers.Writer.TryWrite(overflows
            ? ForwardedAnswers.Failed(ErrorCode.Overloaded, "The caller does not read the answers.")
            : answer);
        if (!overflows && !answer.Last)
            return;
        if (Close(id) && overflows)
            outbox.Send(new LinkFrame { CorrelationId = id, Abandon = new Abandon() });
        answers.Writer.TryComplete();
    }

    public void FailAll()
    {
        Channel<ForwardedAnswer>[] open;
        lock (_lock)
        {
            _lost = true;
            open = [.. _open.Values];
            _open.Clear();
        }
        foreach (Channel<ForwardedAnswer> answers in open)
        {
            answers.Writer.TryWrite(ForwardedAnswers.Failed(
                ErrorCode.OutcomeUnknown, $"The link with silo {silo} was lost before the answer came."));
            answers.Writer.TryComplete();
        }
    }

    public static ForwardedAnswer NotReached(string silo) =>
        ForwardedAnswers.Failed(ErrorCode.NoQuorum, $"Silo {silo} is not reached; nothing was done.");

    /// <returns>False: the link is lost.</returns>
    private bool TryOpen(Channel<ForwardedAnswer> answers, out long id)
    {
        lock (_lock)
        {
            id = ++_lastId;
            return !_lost && _open.TryAdd(id, answers);
        }
    }

    private ForwardedAnswer NotSent() =>
        ForwardedAnswers.Failed(ErrorCode.Overloaded, $"The request does not fit what waits for silo {silo}.");

    private bool Close(long id)
    {
        lock (_lock)
            return _open.Remove(id);
    }
}
