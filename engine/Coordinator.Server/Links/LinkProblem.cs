namespace Coordinator.Server.Links;

/// <summary>Problems, other than rejections, that a link logs at most once per interval.</summary>
internal enum LinkProblem
{
    MessageTooLarge,
    BadEnvelope,
    NotReached,
}
