namespace Coordinator.Client;

/// <summary>
/// A marker service that indicates that <see cref="CoordinatorClient"/> was registered automatically because the
/// application's silo hosts Coordinator. If the application also registers a client explicitly, that client replaces
/// the automatic one.
/// </summary>
internal sealed class SiloClientMarker;
