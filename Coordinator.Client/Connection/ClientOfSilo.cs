namespace Coordinator.Client;

/// <summary>
/// A marker service. It indicates that <see cref="CoordinatorClient"/> was registered only because the application's
/// silo hosts Coordinator, so a client that the application registers explicitly replaces it.
/// </summary>
internal sealed class ClientOfSilo;
