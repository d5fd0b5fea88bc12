namespace Coordinator.Simulation.Work;

/// <summary>An injected failure of one holder's process or network.</summary>
internal sealed record HolderFailure(PermittedOverlap Kind, long FromUs, long ToUs)
{
    public long DurationWithin(long fromUs, long toUs) => Math.Max(0, Math.Min(ToUs, toUs) - Math.Max(FromUs, fromUs));
}
