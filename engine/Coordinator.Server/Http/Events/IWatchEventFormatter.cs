using Coordinator.Contracts;

namespace Coordinator.Server.Http;

/// <summary>Formats the pages of one watch as server-sent events.</summary>
internal interface IWatchEventFormatter
{
    /// <summary>Whether the last event is unfinished and continues on the next page.</summary>
    bool IsMidEvent { get; }

    /// <summary>
    /// Formats a page as small chunks. Each chunk is produced on demand and is valid until the next, so that thousands
    /// of slow clients do not each hold data in memory.
    /// </summary>
    /// <param name="page">A page without an error.</param>
    IEnumerable<ReadOnlyMemory<byte>> Format(WatchPage page);
}
