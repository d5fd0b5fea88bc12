namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// A fact that requires running as root, as in most containers. PostgreSQL then runs as a different user.
/// </summary>
public sealed class FactAsRootAttribute : FactAttribute
{
    public FactAsRootAttribute() => Skip = Environment.IsPrivilegedProcess ? null : "The tests are not running as root.";
}
