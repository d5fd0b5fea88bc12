namespace Coordinator.Client;

/// <summary>
/// Among an application's services: <see cref="CoordinatorClient"/> is there only because its silo has a Coordinator, and gives way to one that
/// the application adds itself.
/// </summary>
internal sealed class ClientOfSilo;
