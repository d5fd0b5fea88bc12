namespace Coordinator.Silo.Links;

/// <summary>Problems that a link logs at most once in an interval, beside refusals.</summary>
internal enum LinkProblem
{
    MessageTooLarge,
    BadEnvelope,
    NotReached,
}
