namespace Coordinator.Client;

/// <summary>Records whether a service scope has resolved the context that identifies its background work.</summary>
/// <remarks>The fence packages read this scoped service, because they do not reference the hosting package.</remarks>
internal sealed class WorkContextResolutionTracker
{
    public bool IsResolved { get; set; }
}
