namespace Coordinator.Simulation.Work;

/// <summary>
/// Checks that a grant passes on only after its work has stopped (safety rule 13). The simulator and the deployment
/// contract share this class, which is thread-safe.
/// </summary>
/// <remarks>A canceled <c>LostToken</c> does not end the work, and therefore excuses no overlap.</remarks>
internal sealed class WorkJudge(Action<PermittedOverlap> count)
{
    public const string Invariant = "work does not overlap";

    private readonly Lock _gate = new();
    private readonly List<ProtectedWork> _running = [];

    /// <summary>Records that a caller has received a grant.</summary>
    /// <returns>A description of an overlap that no exception permits, or null if there is none.</returns>
    public string? Begin(ProtectedWork work)
    {
        lock (_gate)
        {
            _running.Add(work);
            // A response can be late, so the work that begins last does not always have the latest grant.
            List<ProtectedWork> rivals = [.. _running.Where(other => other.Resource == work.Resource).OrderBy(other => other.Token)];
            foreach (ProtectedWork earlier in rivals[..^1])
            {
                if (CanRunTogether(rivals) || earlier.FindException() is not { } exception)
                    continue;

                count(exception);
                rivals.Remove(earlier);
                _running.Remove(earlier);
            }

            return CanRunTogether(rivals) ? null : $"{string.Join(" and ", rivals)} work under {work.Resource.Kind} {work.Resource.Name} at once";
        }
    }

    /// <summary>Records that the work has stopped. Call this method before the handle is disposed.</summary>
    public void End(ProtectedWork work)
    {
        lock (_gate)
            _running.Remove(work);
    }

    private static bool CanRunTogether(List<ProtectedWork> rivals) =>
        rivals.TrueForAll(work => work.IsShared) || rivals.Sum(work => work.Permits) <= rivals[0].Limit;
}
