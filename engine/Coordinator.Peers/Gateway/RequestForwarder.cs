using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Coordinator.Contracts;

namespace Coordinator.Grains;

/// <summary>
/// Forwards requests to the leader's silo. If leadership changes meanwhile, most are still answered there, since that
/// silo's replica applies them too. A silo that has stopped responding answers nothing, so its requests end as soon as
/// another peer is known to lead, and callers can ask that one. Thread-safe.
/// </summary>
/// <param name="isSuperseded">Whether the leader is known not to be on that silo any more.</param>
internal sealed class RequestForwarder(OtherSilos others, Func<string, bool> isSuperseded, TimeProvider time)
{
    /// <summary>How long a silo that runs may take for an answer that needs no peer.</summary>
    private static readonly TimeSpan AnswerMax = TimeSpan.FromMilliseconds(500);

    /// <summary>Pause before a silo that has answered is checked again.</summary>
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, SentTo> _sent = new(StringComparer.Ordinal);

    public async Task<ForwardedAnswer> AskAsync(string silo, ForwardedRequest request, CancellationToken abandoned)
    {
        SentTo sent = _sent.GetOrAdd(silo, _ => new SentTo());
        Interlocked.Increment(ref sent.Open);
        try
        {
            // Leadership may have changed between the choice of the silo and the count above.
            Check(silo, sent);
            using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(abandoned, sent.Silent.Token);
            return await others.AskAsync(silo, request, either.Token);
        }
        catch (OperationCanceledException) when (!abandoned.IsCancellationRequested)
        {
            return ForwardedAnswers.Failed(
                ErrorCode.OutcomeUnknown, "The silo that led has fallen silent, and another one leads now.");
        }
        finally
        {
            Interlocked.Decrement(ref sent.Open);
        }
    }

    /// <summary>Does not block.</summary>
    public void LeadershipChanged()
    {
        foreach ((string silo, SentTo sent) in _sent)
            Check(silo, sent);
    }

    private void Check(string silo, SentTo sent)
    {
        if (Volatile.Read(ref sent.Open) > 0 && !Volatile.Read(ref sent.IsChecked) && isSuperseded(silo)
            && !Interlocked.Exchange(ref sent.IsChecked, true))
        {
            _ = CheckAsync(silo, sent);
        }
    }

    private async Task CheckAsync(string silo, SentTo sent)
    {
        // An empty request: any version refuses it at once, and so shows that it runs.
        Task<ForwardedAnswer> answer = others.AskAsync(silo, new ForwardedRequest(), sent.Silent.Token);
        await Task.WhenAny(answer, Task.Delay(AnswerMax, time));
        if (!answer.IsCompleted)
        {
            _sent.TryRemove(new KeyValuePair<string, SentTo>(silo, sent));
            await sent.Silent.CancelAsync();
            return;
        }
        await Task.Delay(Rest, time);
        Volatile.Write(ref sent.IsChecked, false);
    }

    [SuppressMessage("Reliability", "CA1001", Justification = "Its source has no timer, and no wait handle is used.")]
    private sealed class SentTo
    {
        public int Open;
        public bool IsChecked;

        public CancellationTokenSource Silent { get; } = new();
    }
}
