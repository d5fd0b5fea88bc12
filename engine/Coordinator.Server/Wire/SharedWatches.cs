using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Server.Access;
using Google.Protobuf;

namespace Coordinator.Server.Wire;

/// <summary>
/// Lets watchers with an identical query, including identity and position, share it. The query runs once, and each page
/// is encoded once and added to every watcher's outbox.
/// </summary>
/// <remarks>
/// A watcher receives exactly what it would receive alone (rules 22 and 28). Watchers never wait for each other. A
/// watcher whose outbox is full leaves with the page and rejoins after sending it. This type is thread-safe.
/// </remarks>
internal sealed class SharedWatches(CheckedGateway gateway)
{
    /// <summary>The minimum number of watchers of one subject for which sharing pays off.</summary>
    public const int WatchersMin = 8;

    private readonly Lock _lock = new();
    private readonly Dictionary<Question, int> _watchers = [];
    private readonly Dictionary<Question, Audience> _waiting = [];

    /// <summary>Registers a watcher.</summary>
    /// <param name="watch">A watch that has passed validation.</param>
    /// <returns>The watcher, which must be disposed when the watch ends.</returns>
    public Watcher Add(int group, Watch watch, Caller caller, WireOutbox outbox, long correlationId)
    {
        // Permissions do not depend on the caller's address, so ignore it for sharing.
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

    /// <summary>
    /// Reads pages for an audience. A fetched page is never dropped, because it might be compacted before a second
    /// read, and each watcher would read it separately.
    /// </summary>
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
                // For an error or a revision that spans several pages, each watcher sends the pages at its own pace.
                owed.Add(page);
                if (!page.Continues)
                    break;
            }
        }
        catch (OperationCanceledException) when (audience.IsCancellationRequested)
        {
            // The last watcher has left.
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

    /// <summary>Delivers a page to all members.</summary>
    /// <returns>False if the audience has no members left.</returns>
    private bool Tell(Audience audience, WatchPage page)
    {
        ByteString encoded = page.ToByteString();
        Watch next = After(audience.Question.Watch, page);
        lock (_lock)
        {
            if (audience.Members.Count == 0)
                return false;
            _waiting.Remove(audience.Question);
            // A HashSet allows removal during enumeration.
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
            // Another audience has reached the same position, so merge this audience into it.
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

    /// <summary>
    /// The watchers that share one query. An audience is registered while it has members and is canceled when the last
    /// member leaves. It owns no timer or handle and needs no disposal.
    /// </summary>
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
        /// <summary>The watched subject and the watcher's identity, without the position.</summary>
        public Question Subject { get; } = new(group, SubjectOf(watch));

        /// <summary>The query for the changes after the last delivered page.</summary>
        public Watch Next { get; private set; } = watch;

        public Caller Caller => caller;

        public Audience? Audience { get; set; }

        public TaskCompletionSource<IReadOnlyList<WatchPage>>? Left { get; set; }

        public bool IsOneOfMany => shared.CountOf(Subject) >= WatchersMin;

        /// <summary>Advances past a page that the watcher sent individually.</summary>
        public void Advance(WatchPage page) => Next = After(Next, page);

        /// <summary>Receives shared pages for as long as each fits into the outbox immediately.</summary>
        /// <returns>
        /// The next pages, which the watcher must send individually. Empty if the pages ended without an error.
        /// </returns>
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
