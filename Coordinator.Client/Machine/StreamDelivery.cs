using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Delivers stream items to their consumers. If a consumer falls behind, its watch is suspended until it catches up, so
/// that it uses no extra client memory or server resources.
/// </summary>
internal sealed class StreamDelivery(MachineOptions options, EffectList effects, Callers callers, OpenOperations open)
{
    private readonly List<StreamOperation> _paused = [];

    public void Deliver(StreamOperation stream, StreamItem item)
    {
        stream.WaitingItems++;
        stream.WaitingBytes += item.Bytes;
        effects.Add(new ClientEffect.Arrived(stream.Caller!, item));
    }

    public void PauseIfBehind(StreamOperation stream)
    {
        if (stream.WaitingItems <= options.StreamItemsMax && stream.WaitingBytes <= options.StreamBytesMax)
            return;
        open.Withdraw(stream);
        stream.IsPaused = true;
        _paused.Add(stream);
    }

    /// <summary>Records that the consumer has finished processing delivered items.</summary>
    public void OnTaken(StreamOperation stream, int items, long bytes)
    {
        stream.WaitingItems -= items;
        stream.WaitingBytes -= bytes;
        // Resume only well below the limit, because each resume makes the server search its history.
        if (stream.IsPaused && stream.WaitingItems <= options.StreamItemsMax / 4
            && stream.WaitingBytes <= options.StreamBytesMax / 4)
        {
            Unpause(stream);
            open.Add(stream);
        }
    }

    /// <summary>Ends a stream whose consumer has left.</summary>
    public void Withdraw(StreamOperation stream)
    {
        if (stream.IsPaused)
            Unpause(stream);
        else
            open.Withdraw(stream);
    }

    /// <summary>
    /// Ends all streams that have a position, because a different cluster is responding. The changes between that
    /// position and the start of the new cluster are unknown, so consumers must read the data again.
    /// </summary>
    public void EndForeign()
    {
        foreach (StreamOperation stream in open.All.OfType<StreamOperation>().Concat(_paused).Where(stream => stream.HasPosition).ToArray())
        {
            if (stream.IsPaused)
                Unpause(stream);
            else
                open.Close(stream);
            callers.Complete(stream, new Completion.StreamEnded(
                ErrorCode.Compacted, "The address now belongs to a different cluster, which does not have the watch's revisions. Read the data again and restart the watch.", 0));
        }
    }

    public void Stop()
    {
        foreach (StreamOperation paused in _paused.ToArray())
        {
            callers.Complete(paused, new Completion.Stopped());
            Unpause(paused);
        }
    }

    private void Unpause(StreamOperation stream)
    {
        stream.IsPaused = false;
        _paused.Remove(stream);
    }
}
