using Coordinator.Grains.Storage;
using Coordinator.Peers.Startup;
using Coordinator.Peers.Storage;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>The reason why an instance's silo could not start or has stopped.</summary>
/// <param name="Message">A description that refers only to options that an application has.</param>
internal sealed record InstanceFailure(string Message, InstanceFailureKind Kind)
{
    public static InstanceFailure Of(Exception e) => e switch
    {
        // The outer messages name the options of the standalone server.
        StartupException { ExitCode: ExitCode.NoPostgres, InnerException: { } cause } => Of(cause),
        StartupException { ExitCode: ExitCode.AddressUnavailable } =>
            new($"{(e.InnerException ?? e).Message} {UnreachableInstanceAdvice.ForLocalAddress}", InstanceFailureKind.Other),
        StartupException { ExitCode: ExitCode.GroupNotStarted } => new(e.Message, InstanceFailureKind.ClusterRejected),
        DatabaseRefusedException => new(e.Message, InstanceFailureKind.DatabaseRejected),
        PostgresException { SqlState: PostgresErrorCodes.InvalidPassword or PostgresErrorCodes.InvalidAuthorizationSpecification } =>
            new($"PostgreSQL rejected the login: {e.Message}.", InstanceFailureKind.DatabaseRejected),
        _ when DatabaseConnectionPool.IsFault(e) && e is not IOException =>
            new($"The database is unavailable: {e.Message}", InstanceFailureKind.DatabaseUnavailable),
        _ => new(e.Message, InstanceFailureKind.Other),
    };
}

internal enum InstanceFailureKind
{
    Other,

    /// <summary>The database does not respond. It might be starting or failing over.</summary>
    DatabaseUnavailable,

    /// <summary>The database responds, but an operator must correct the login, the server or the contents.</summary>
    DatabaseRejected,

    /// <summary>The silo has started, but it is not allowed to run the stored cluster.</summary>
    ClusterRejected,
}
