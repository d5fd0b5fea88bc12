namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// An xUnit fact that is skipped unless the tests run as root, as they do in most containers. PostgreSQL then runs as a
/// different user.
/// </summary>
public sealed class FactAsRootAttribute : FactAttribute
{
    public FactAsRootAttribute() => Skip = Environment.IsPrivilegedProcess ? null : "The tests are not running as root.";
}
