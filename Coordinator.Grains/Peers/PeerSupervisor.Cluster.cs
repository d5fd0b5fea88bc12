using Coordinator.Contracts;
using Google.Protobuf;
using Orleans.Runtime;

namespace Coordinator.Grains;

/// <summary>
/// The part of the supervisor that runs while this silo is starting. It queries the other silos for their Coordinator
/// cluster IDs.
/// </summary>
internal sealed partial class PeerSupervisor
{
    /// <summary>
    /// Queries all other live silos for the ID of the cluster that they run, and returns the results sorted by silo
    /// address.
    /// </summary>
    public async Task<IReadOnlyList<RemoteClusterReport>> AskOthersAsync(CancellationToken cancellationToken) => await Task.WhenAll(
        whereabouts.OtherPossibleSilos().Order().Select(other => AskOtherAsync(other, cancellationToken)));

    private async Task<RemoteClusterReport> AskOtherAsync(SiloAddress other, CancellationToken cancellationToken)
    {
        bool isBefore = other.CompareTo(silo.Address) < 0;
        try
        {
            ByteString found = SiloFacts.Parser.ParseFrom(await others.AskAsync(other, since: 0).WaitAsync(cancellationToken)).ClusterId;
            return new RemoteClusterReport(other.ToString(), isBefore, Responses: true, found.IsEmpty ? null : new Guid(found.Span));
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            OrleansLog.SiloNotReached(log, other.ToString(), e.Message);
            return new RemoteClusterReport(other.ToString(), isBefore, Responses: false, ClusterId: null);
        }
    }
}
