using Orleans;
using ErrorCode = Coordinator.Contracts.ErrorCode;

namespace Coordinator.GrainApi;

/// <summary>The exception that is thrown when a request to a lock, lease or configuration grain fails.</summary>
[GenerateSerializer]
[Alias("Coordinator.GrainApi.Exception")]
public sealed class CoordinatorGrainException : Exception
{
    [Id(0)]
    private readonly int _code;

    /// <summary>Initializes a new instance of the <see cref="CoordinatorGrainException"/> class.</summary>
    /// <param name="code">The error code.</param>
    /// <param name="message">The message that describes the error.</param>
    public CoordinatorGrainException(ErrorCode code, string message) : base(message) => _code = (int)code;

    /// <inheritdoc cref="Client.CoordinatorException.Code"/>
    public ErrorCode Code => (ErrorCode)_code;
}
