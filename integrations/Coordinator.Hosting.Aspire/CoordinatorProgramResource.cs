namespace Aspire.Hosting.ApplicationModel;

/// <summary>Represents a Coordinator server that runs as a local process with a locally installed PostgreSQL.</summary>
/// <param name="name">The name of the resource.</param>
/// <param name="command">The command that starts the server.</param>
/// <param name="workingDirectory">The working directory of the process.</param>
/// <param name="token">The parameter that contains the operator token.</param>
public sealed class CoordinatorProgramResource(string name, string command, string workingDirectory, ParameterResource token)
    : ExecutableResource(name, command, workingDirectory), ICoordinatorResource
{
    /// <inheritdoc />
    public ParameterResource Token { get; } = token;
}
