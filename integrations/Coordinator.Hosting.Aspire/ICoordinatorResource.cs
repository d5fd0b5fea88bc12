namespace Aspire.Hosting.ApplicationModel;

/// <summary>
/// Represents a Coordinator server in an Aspire application, either in a container or as a local process.
/// </summary>
/// <remarks>
/// The resource has no connection string, because its name could conflict with the connection string of the server's or
/// the application's PostgreSQL database.
/// </remarks>
public interface ICoordinatorResource : IResourceWithEndpoints, IResourceWithEnvironment, IResourceWithWaitSupport
{
    internal const string EndpointName = "http";

    /// <summary>Gets the endpoint that clients connect to.</summary>
    EndpointReference Endpoint => new(this, EndpointName);

    /// <summary>Gets the parameter that contains the operator token, which grants all permissions.</summary>
    ParameterResource Token { get; }
}
