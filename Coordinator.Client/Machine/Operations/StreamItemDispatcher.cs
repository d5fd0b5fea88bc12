using Coordinator.Client.Machine.Sessions;
using Coordinator.Contracts;

namespace Coordinator.Client.Machine.Operations;

/// <summary>
/// Delivers stream items to their consumers. If a consumer falls behind, the client suspends the watch until the
/// consumer catches up. A suspended watch uses no extra client memory or server resources.
/// </summary>
internal sealed class StreamItemDispatcher(ClientStateMachineOptions options, PendingClientEffects effects, WaitingCallers callers, PendingOperations open)
{
    private readonly List<StreamOperation> _paused = [];

    public IReadOnlyList<StreamOperation> Paused => _paused;

    /// <summary>The size of the unread items that the streams of a connection share.</summary>
    private long SharedBytes => 2 * options.MaxStreamBytes;

    /// <summary>Delivers the items of one batch, and suspends the stream if its consumer is behind.</summary>
    public void Deliver(StreamOperation stream, IReadOnlyList<StreamItem> items)
    {
        long? share = null;
        foreach (StreamItem item in items)
        {
            // Every stream can buffer one item of any size, and the smallest possible share.
            long bytes = stream.WaitingBytes + item.Bytes;
            bool needsRoom = stream.WaitingItems > 0 && bytes > SharedBytes / Limits.WatchesPerConnectionMax;
            if (needsRoom && bytes > (share ??= ShareOf(stream)) && stream.TryRewindTo(item))
            {
                Pause(stream, resumeBytes: 0);
                return;
            }

            stream.WaitingItems++;
            stream.WaitingBytes = bytes;
            effects.Add(new ClientEffect.Arrived(stream.Caller!, item));
        }

        if (stream.WaitingItems > options.MaxStreamItems || stream.WaitingBytes > options.MaxStreamBytes)
            Pause(stream, resumeBytes: options.MaxStreamBytes / 4);
    }

    /// <summary>Records that the consumer has finished processing delivered items.</summary>
    public void OnTaken(StreamOperation stream, int items, long bytes)
    {
        stream.WaitingItems -= items;
        stream.WaitingBytes -= bytes;
        // Resume the watch only when the buffer is well below its limit, because each resume makes the server search
        // its history.
        if (stream.IsPaused && stream.WaitingItems <= options.MaxStreamItems / 4 && stream.WaitingBytes <= stream.ResumeBytes)
        {
            Unpause(stream);
            open.Add(stream);
        }
    }

    /// <summary>Ends a stream whose consumer has stopped reading it.</summary>
    public void Withdraw(StreamOperation stream)
    {
        if (stream.IsPaused)
            Unpause(stream);
        else
            open.Withdraw(stream);
    }

    /// <summary>
    /// Ends all watches that resume from a revision, because the client is now connected to a different cluster. The
    /// changes between that revision and the new cluster's state are unknown, so the consumers must read the data
    /// again.
    /// </summary>
    public void EndForeign()
    {
        foreach (StreamOperation stream in open.All.OfType<StreamOperation>().Concat(_paused).Where(stream => stream.HasPosition).ToArray())
        {
            if (stream.IsPaused)
                Unpause(stream);
            else
                open.Close(stream);
            callers.Complete(stream, new CallResult.StreamEnded(
                ErrorCode.Compacted,
                "The address now belongs to a different cluster, which does not have the watch's revisions. Read the data again and restart the watch.", 0));
        }
    }

    /// <summary>Ends the watches of a lost session's jobs, so that the jobs are registered in a new session.</summary>
    public void EndJobWatches(long sessionId)
    {
        foreach (JobWatchOperation watch in open.All.Concat(_paused).OfType<JobWatchOperation>().Where(watch => watch.SessionId == sessionId).ToArray())
        {
            callers.Complete(watch, new CallResult.StreamEnded(ErrorCode.SessionNotFound, Session.LossText, 0));
            Withdraw(watch);
        }
    }

    public void Stop()
    {
        foreach (StreamOperation paused in _paused.ToArray())
        {
            callers.Complete(paused, new CallResult.Stopped());
            Unpause(paused);
        }
    }

    /// <summary>Returns the room that the other streams leave, but at least a part of an equal share.</summary>
    /// <remarks>The shares of 1,024 streams that fall behind in turn add up to twice the shared size.</remarks>
    private long ShareOf(StreamOperation stream)
    {
        (int count, long bytes) = (1, 0);
        foreach (StreamOperation other in open.All.OfType<StreamOperation>().Concat(_paused))
        {
            if (other != stream && other.WaitingItems > 0)
                (count, bytes) = (count + 1, bytes + other.WaitingBytes);
        }

        return Math.Max(SharedBytes - bytes, SharedBytes / 4 / count);
    }

    private void Pause(StreamOperation stream, long resumeBytes)
    {
        open.Withdraw(stream);
        (stream.IsPaused, stream.ResumeBytes) = (true, resumeBytes);
        _paused.Add(stream);
    }

    private void Unpause(StreamOperation stream)
    {
        stream.IsPaused = false;
        _paused.Remove(stream);
    }
}
