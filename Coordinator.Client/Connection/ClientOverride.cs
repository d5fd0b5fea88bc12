namespace Coordinator.Client.Connection;

/// <summary>
/// Lets a test configure a client that the application creates before options can be injected. An example is the client
/// of a configuration source at the start of Program.cs. The override applies only to the test's own async flow, not to
/// concurrent tests.
/// </summary>
internal static class ClientOverride
{
    private static readonly AsyncLocal<Action<CoordinatorClientOptions>?> Current = new();

    /// <summary>
    /// Applies <paramref name="connect"/> to clients created in the caller's async flow until the result is disposed.
    /// </summary>
    public static IDisposable Use(Action<CoordinatorClientOptions> connect)
    {
        Scope scope = new(Current.Value);
        Current.Value = connect;
        return scope;
    }

    /// <summary>
    /// Applies the current override. Call this method last, so that the test's options replace the application's.
    /// </summary>
    public static void Apply(CoordinatorClientOptions options) => Current.Value?.Invoke(options);

    private sealed class Scope(Action<CoordinatorClientOptions>? former) : IDisposable
    {
        public void Dispose() => Current.Value = former;
    }
}
