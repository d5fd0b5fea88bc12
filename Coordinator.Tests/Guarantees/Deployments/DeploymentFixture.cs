using Coordinator.Tests.Guarantees.Signals;
using Xunit.Abstractions;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>
/// Passes one cluster from each test of a class to the next, and replaces it after a failed test. The fixture also
/// checks the health checks, metrics and logs that an operator sees during each test.
/// </summary>
public sealed class DeploymentFixture : IAsyncLifetime
{
    private Deployment? _deployment;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (Interlocked.Exchange(ref _deployment, null) is { } deployment)
            await deployment.DisposeAsync();
    }

    internal Task RunAsync(DeploymentKind kind, EventKind eventKind, ITestOutputHelper output, Func<Deployment, Task> test) =>
        RunAsync(kind, eventKind, output, whileIdle: null, test);

    /// <summary>Runs an event without the writes with which the fixture otherwise judges the health checks.</summary>
    internal Task RunIdleAsync(DeploymentKind kind, ITestOutputHelper output, Func<Deployment, Task> test) =>
        RunAsync(kind, EventKind.HealsItself, output, test, whileObserved: _ => Task.CompletedTask);

    private async Task RunAsync(
        DeploymentKind kind, EventKind eventKind, ITestOutputHelper output, Func<Deployment, Task>? whileIdle, Func<Deployment, Task> whileObserved)
    {
        bool isNew = _deployment is null;
        Deployment deployment = _deployment ??= Deployment.Create(kind);
        try
        {
            if (isNew)
                await deployment.StartAsync();
            if (whileIdle is not null)
                await whileIdle(deployment);

            await using (HealthObserver health = new(() => deployment.SignalSources))
            {
                await whileObserved(deployment);
                await deployment.RepairAsync();
                await health.AssertTrueAsync();
                await deployment.AssertSpareServersAsync();
            }
            await deployment.CloseClientsAsync();
            // A client can be an instance. The next event needs the deployment's own processes to serve without it.
            await deployment.RepairAsync();
            LogAssert.Matches(eventKind, deployment.TakeNewLog());
        }
        catch
        {
            output.WriteLine(deployment.Log);
            // A failed cleanup must not replace the test's error, which can be a safety violation.
            if (await Record.ExceptionAsync(DisposeAsync) is { } cleanup)
                output.WriteLine($"The cleanup also failed: {cleanup}");
            throw;
        }
    }
}
