using System.Runtime.CompilerServices;
using Coordinator.Contracts;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Memory;
using Coordinator.Replica.Watches;
using Coordinator.Transport.Threads;

namespace Coordinator.Api.Access.Memory;

/// <summary>Reserves memory for each page of a watch, until the caller requests the next page.</summary>
/// <remarks>
/// A page without room is discarded and read again later. A waiting page would keep its values alive after the state
/// has replaced them.
/// </remarks>
[RunsOnDedicatedThreads]
internal static class WatchPageAdmission
{
    /// <summary>The pages of the other watches are small, or are needed to release locks.</summary>
    public static bool AppliesTo(Watch watch) => watch is { Config: not null } or { Audit: not null };

    public static async IAsyncEnumerable<WatchPage> WatchAsync(
        GroupGateway group, Watch watch, IResultReservation room, [EnumeratorCancellation] CancellationToken abandoned)
    {
        WatchPosition position = new(watch);
        int reservedBytes = 0;
        while (true)
        {
            int discardedBytes = 0;
            await foreach (WatchPage page in group.WatchAsync(position.Next(), abandoned))
            {
                int bytes = page.CalculateSize();
                if (!room.TryReserve(bytes))
                {
                    if (TryPrepareReadingAgain(position, page))
                    {
                        discardedBytes = bytes;
                        break;
                    }

                    await room.ReserveAsync(bytes, abandoned);
                }

                if (page.Error == ErrorCode.Ok)
                    position.Advance(page);
                yield return page;
                room.Dispose();
                reservedBytes = 0;
            }

            if (discardedBytes == 0)
                yield break;

            // A page that grows while it waits must not return to the end of the queue often.
            reservedBytes = Math.Max(ResponseMemoryBudget.WithHeadroom(discardedBytes), 2 * reservedBytes);
            await room.ReserveAsync(reservedBytes, abandoned);
        }
    }

    /// <summary>Returns false for a page that is no longer stored, or that continues a partly sent revision.</summary>
    private static bool TryPrepareReadingAgain(WatchPosition position, WatchPage page)
    {
        if (page.StartsCompacted || position.Next().Config is { HasAfterKey: true })
            return false;

        // The revisions before the first event do not concern this watch, and might have left the watch buffer.
        if (page.Events is [var first, ..])
            position.Advance(new WatchPage { Position = page.Position, NextRevision = first.Entry.ModifyRevision });

        return true;
    }
}
