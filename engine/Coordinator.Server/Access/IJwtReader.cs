using System.Reflection;
using Coordinator.Contracts;
using Coordinator.Silo.Http;

namespace Coordinator.Silo.Access;

/// <summary>
/// Validates the tokens of an identity provider. The implementation is in the Coordinator.Silo package, so that other
/// applications do not deploy the OpenID Connect libraries.
/// </summary>
internal interface IJwtReader
{
    private const BindingFlags ConstructorFlags = BindingFlags.Public | BindingFlags.Instance | BindingFlags.DoNotWrapExceptions;

    /// <summary>Loads the implementation by name, because released programs set only the options and register nothing.</summary>
    /// <exception cref="InvalidOperationException">The application does not reference Coordinator.Silo.</exception>
    static IJwtReader Create(JwtOptions options, TimeProvider time) =>
        Type.GetType("Coordinator.Silo.Access.JwtReader, Coordinator.Silo") is { } type
            ? (IJwtReader)Activator.CreateInstance(type, ConstructorFlags, null, [options, time], null)!
            : throw new InvalidOperationException(
                "HttpInterfaceOptions.Jwt is set, but the application does not reference the Coordinator.Silo package, which validates the tokens. "
                + "Add that package, or use the application's own authentication with MapCoordinator().RequireAuthorization().");

    /// <summary>Returns whether the token has the three parts of a JWT. No other kind of token has them.</summary>
    static bool IsJwt(string token) => token.AsSpan().Count('.') == 2;

    /// <summary>Validates a token.</summary>
    /// <returns>The caller, or an error code and message.</returns>
    Task<(Caller? Caller, ErrorCode Error, string Message)> ReadAsync(string token, string address, CancellationToken abandoned);
}
