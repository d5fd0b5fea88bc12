using Coordinator.Contracts;

namespace Coordinator.Silo.Http;

/// <summary>Formats the pages of one watch as server-sent events.</summary>
internal interface IWatchEventFormatter
{
    /// <summary>Whether the last event is unfinished, and goes on with the next page.</summary>
    bool IsMidEvent { get; }

    /// <summary>
    /// Gives small pieces, each made when it is asked for and valid until the next: with thousands of slow clients
    /// nothing may wait in memory for each of them.
    /// </summary>
    /// <param name="page">One without an error.</param>
    IEnumerable<ReadOnlyMemory<byte>> Format(WatchPage page);
}
