using System.Diagnostics;
using System.Diagnostics.Metrics;
using Coordinator.Client;
using Coordinator.Client.Telemetry;
using Coordinator.Testing;

namespace Coordinator.Tests.Telemetry;

/// <summary>Tests that a metrics or tracing listener that throws does not affect the client's locks.</summary>
public sealed class FailingListenerTests
{
    // Identifies this test's measurements, because the clients of other tests use the same meter and activity source.
    private static readonly AsyncLocal<bool> IsOwn = new();

    [Fact]
    public async Task A_throwing_metrics_listener_does_not_affect_locks()
    {
        int failed = 0;
        using MeterListener listener = new()
        {
            InstrumentPublished = (instrument, own) =>
            {
                if (instrument.Meter.Name == ClientMetrics.Name)
                    own.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<double>((_, _, _, _) =>
        {
            if (!IsOwn.Value)
                return;
            failed++;
            throw new InvalidOperationException("It fails.");
        });
        listener.Start();

        await TakeInTurnAsync();

        Assert.Equal(4, failed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_throwing_activity_listener_does_not_affect_locks(bool atStart)
    {
        TaskCompletionSource failed = new();
        string name = $"{Guid.NewGuid()}";
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == ClientMetrics.Name,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) =>
                IsOwn.Value ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStarted = _ => FailIf(atStart && IsOwn.Value),
            ActivityStopped = span => FailIf(Equals(span.GetTagItem("coordinator.names"), name)),
        };
        ActivitySource.AddActivityListener(listener);

        await TakeInTurnAsync(name);

        await failed.Task.WaitAsync(TimeSpan.FromSeconds(30));

        void FailIf(bool fails)
        {
            if (!fails)
                return;
            failed.TrySetResult();
            throw new InvalidOperationException("It fails.");
        }
    }

    /// <summary>Acquires and releases the same lock with two clients in turn.</summary>
    private static async Task TakeInTurnAsync(string name = "a")
    {
        IsOwn.Value = true;
        await using TestCluster cluster = new();
        foreach (CoordinatorClient client in (CoordinatorClient[])[cluster.CreateClient("first"), cluster.CreateClient("second")])
        {
            LockHandle handle = (await client.Locks.TryAcquireAsync(name))!;
            Assert.True(handle.IsHeld);
            await handle.DisposeAsync();
        }
    }
}
