namespace Aspire.Hosting.ApplicationModel;

/// <summary>Represents a Coordinator server that runs in a container with its own PostgreSQL.</summary>
/// <param name="name">The name of the resource.</param>
/// <param name="token">The parameter that contains the operator token.</param>
public sealed class CoordinatorResource(string name, ParameterResource token) : ContainerResource(name), ICoordinatorResource
{
    /// <inheritdoc />
    public ParameterResource Token { get; } = token;
}
