namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The collection of tests that share one server. Each test must leave the server running, and must leave no session,
/// lock or key that could confuse another test.
/// </summary>
[CollectionDefinition(Name)]
public sealed class RunningSiloCollection : ICollectionFixture<RunningSilo>
{
    public const string Name = "One running silo";
}

/// <summary>The server that is shared by tests that do not stop it.</summary>
public sealed class RunningSilo : IAsyncLifetime
{
    private SiloProcess? _process;

    internal TestSiloFolder Home { get; } = new();

    internal SiloProcess Process => _process ?? throw new InvalidOperationException("It has not started yet.");

    public async Task InitializeAsync()
    {
        _process = SiloProcess.Start(Home);
        await _process.ReadyAsync();
    }

    public async Task DisposeAsync()
    {
        if (_process is not null)
            await _process.DisposeAsync();
        Home.Dispose();
    }
}
