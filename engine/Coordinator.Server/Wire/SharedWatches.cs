using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Silo.Access;
using Google.Protobuf;

namespace Coordinator.Silo.Wire;

/// <summary>
/// Watchers who would ask the very same question, identity and position included, share it: it is asked once, and the page is
/// encoded once and put into the outbox of each. Invariants: a watcher is told what he would have been told alone (rules 22 and 28); and
/// nobody waits for another one, as who has no room for a page leaves with it, and comes back when he has sent it. Thread-safe.
/// </summary>
internal sealed class SharedWatches(CheckedGateway gateway)
{
    /// <summary>For fewer watchers of one thing it is not worth it.</summary>
    public const int WatchersMin = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<Question, int> _watchers = [];
    private readonly Dictionary<Question, Audience> _waiting = [];

    /// <param name="watch">Has passed the rules.</param>
    /// <returns>To be disposed of at the end of the watch.</returns>
    public Watcher Add(int group, Watch watch, Caller caller, WireOutbox outbox, long correlationId)
    {
        // No right depends on where a caller is.
        watch = new Watch(watch) { Identity = new Identity(caller.Identity) { Address = "" } };
        Watcher watcher = new(this, group, watch, caller, outbox, correlationId);
        lock (_lock)
            _watchers[watcher.Subject] = _watchers.GetValueOrDefault(watcher.Subject) + 1;
        return watcher;
    }

    private void Remove(Watcher watcher)
    {
        lock (_lock)
        {
            if (--_watchers[watcher.Subject] == 0)
                _watchers.Remove(watcher.Subject);
        }
    }

    private int CountOf(Question subject)
    {
        lock (_lock)
            return _watchers[subject];
    }

    private async Task<Queue<WatchPage>> FollowAsync(Watcher watcher, CancellationToken abandoned)
    {
        Question question = new(watcher.Subject.Group, watcher.Next);
        TaskCompletionSource<IReadOnlyList<WatchPage>> left = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Audience? begun = null;
        lock (_lock)
        {
            if (!_waiting.TryGetValue(question, out Audience? audience))
                _waiting.Add(question, audience = begun = new Audience(question));
            watcher.Left = left;
            audience.Add(watcher);
        }
        if (begun is not null)
            _ = ServeAsync(begun, watcher.Caller);
        using CancellationTokenRegistration registration = abandoned.UnsafeRegister(_ => Leave(watcher), null);
        IReadOnlyList<WatchPage> owed = await left.Task;
        abandoned.ThrowIfCancellationRequested();
        return new Queue<WatchPage>(owed);
    }

    private void Leave(Watcher watcher)
    {
        Audience? audience;
        lock (_lock)
        {
            if ((audience = watcher.Audience) is null)
                return;
            audience.Dismiss(watcher, []);
            if (audience.Members.Count > 0)
                return;
            _waiting.Remove(audience.Question);
        }
        audience.Cancel();
    }

    /// <summary>A page that was had is never dropped: asked for again it might be compacted, and would be read once for each.</summary>
    private async Task ServeAsync(Audience audience, Caller caller)
    {
        List<WatchPage> owed = [];
        try
        {
            await foreach (WatchPage page in gateway.GoOnWatchingAsync(audience.Question.Group, audience.Question.Watch, caller, audience.Token))
            {
                if (owed.Count == 0 && page is { Error: ErrorCode.Ok, Continues: false })
                {
                    if (!Tell(audience, page))
                        break;
                    continue;
                }
                // An error, or a revision of many pages: each sends them at his own pace.
                owed.Add(page);
                if (!page.Continues)
                    break;
            }
        }
        catch (OperationCanceledException) when (audience.IsCancellationRequested)
        {
            // The last one has left.
        }
        finally
        {
            lock (_lock)
            {
                if (audience.Members.Count > 0)
                    _waiting.Remove(audience.Question);
                foreach (Watcher watcher in audience.Members.ToArray())
                    audience.Dismiss(watcher, owed);
            }
        }
    }

    /// <returns>False: nobody is left to ask for.</returns>
    private bool Tell(Audience audience, WatchPage page)
    {
        ByteString encoded = page.ToByteString();
        Watch next = After(audience.Question.Watch, page);
        lock (_lock)
        {
            if (audience.Members.Count == 0)
                return false;
            _waiting.Remove(audience.Question);
            // Of a set, members may be removed while it is enumerated.
            foreach (Watcher watcher in audience.Members)
            {
                if (!watcher.TryTell(encoded, next))
                    audience.Dismiss(watcher, [page]);
            }
            audience.Question = audience.Question with { Watch = next };
            if (audience.Members.Count == 0)
                return false;
            if (_waiting.TryAdd(audience.Question, audience))
                return true;
            // Those who began at another time have come to the same place.
            foreach (Watcher watcher in audience.Members)
                _waiting[audience.Question].Add(watcher);
            audience.Members.Clear();
            return false;
        }
    }

    private static Watch After(Watch asked, WatchPage page)
    {
        WatchPosition position = new(asked);
        position.Advance(page);
        return position.Next();
    }

    internal sealed record Question(int Group, Watch Watch);

    /// <summary>Is among those that wait while it has members, and cancelled when the last has left. It has no timer and no handle to be disposed of.</summary>
    internal sealed class Audience(Question question) : CancellationTokenSource
    {
        public Question Question { get; set; } = question;

        public HashSet<Watcher> Members { get; } = [];

        public void Add(Watcher watcher)
        {
            Members.Add(watcher);
            watcher.Audience = this;
        }

        public void Dismiss(Watcher watcher, IReadOnlyList<WatchPage> owed)
        {
            Members.Remove(watcher);
            watcher.Audience = null;
            watcher.Left!.SetResult(owed);
        }
    }

    /// <summary>One watch of one connection.</summary>
    internal sealed class Watcher(SharedWatches shared, int group, Watch watch, Caller caller, WireOutbox outbox, long correlationId) : IDisposable
    {
        /// <summary>What is watched, and by whom, wherever he stands.</summary>
        public Question Subject { get; } = new(group, SubjectOf(watch));

        /// <summary>Asks for what comes after all that he has been told.</summary>
        public Watch Next { get; private set; } = watch;

        public Caller Caller => caller;

        public Audience? Audience { get; set; }

        public TaskCompletionSource<IReadOnlyList<WatchPage>>? Left { get; set; }

        public bool IsOneOfMany => shared.CountOf(Subject) >= WatchersMin;

        /// <summary>He has sent the page by himself.</summary>
        public void Advance(WatchPage page) => Next = After(Next, page);

        /// <summary>Is told pages together with others, as long as each can be put into his outbox at once.</summary>
        /// <returns>The next ones, which he has to send by himself; none: the pages have ended without an error.</returns>
        public Task<Queue<WatchPage>> FollowAsync(CancellationToken abandoned) => shared.FollowAsync(this, abandoned);

        public bool TryTell(ByteString page, Watch next)
        {
            if (!outbox.TrySendPage(correlationId, page))
                return false;
            Next = next;
            return true;
        }

        public void Dispose() => shared.Remove(this);

        private static Watch SubjectOf(Watch watch)
        {
            Watch subject = watch.Clone();
            subject.SeenIndex = 0;
            subject.Config?.FromRevision = 0;
            subject.Election?.Seen = null;
            return subject;
        }
    }
}
