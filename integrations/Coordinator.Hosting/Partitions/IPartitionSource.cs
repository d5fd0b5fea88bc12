namespace Coordinator.Hosting;

/// <summary>Supplies the partition names of a partitioned service or a scheduled job, such as tenant IDs.</summary>
/// <remarks>
/// Every instance calls the source periodically, each time in a new service scope. You do not have to register the
/// source as a service.
/// </remarks>
public interface IPartitionSource
{
    /// <summary>Returns the names of all current partitions.</summary>
    /// <remarks>
    /// A name that is missing from the result removes its partition, so throw instead of returning an incomplete
    /// result. If the method throws or takes longer than one minute, the last good result stays in effect. Names are
    /// case-sensitive. Invalid and repeated names are ignored and reported.
    /// </remarks>
    /// <param name="cancellationToken">A token that is canceled after one minute, or when the work stops.</param>
    /// <returns>The names, in any order.</returns>
    Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken);
}
