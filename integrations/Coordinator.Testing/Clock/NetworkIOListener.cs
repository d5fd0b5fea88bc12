using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Reports the requests of Npgsql and <c>HttpClient</c> to the <see cref="TrackedWork"/> that sends them. One instance
/// serves the whole process, and requests no activity for other code.
/// </summary>
/// <remarks>
/// Npgsql has no activity for a commit or rollback. It does record the bytes that it writes and reads, in the flow of
/// the caller, so a write without a later read shows an open request.
/// </remarks>
internal static class NetworkIOListener
{
    private const string Npgsql = "Npgsql";
    private const string Http = "System.Net.Http";
    private const string WorkProperty = "Coordinator.Testing.Work";

    /// <summary>The length of the message that closes a connection, to which PostgreSQL does not respond.</summary>
    private const int TerminateBytes = 5;

    private static readonly Lazy<(ActivityListener, MeterListener)> Listeners = new(() => (ListenToActivities(), ListenToBytes()));

    public static void Listen() => _ = Listeners.Value;

    /// <summary>Returns whether the first result of an Npgsql command has arrived.</summary>
    public static bool HasResult(Activity command) => command.Events.Any(happened => happened.Name == "received-first-response");

    private static ActivityListener ListenToActivities()
    {
        ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name is Npgsql or Http,
            Sample = (ref _) => TrackedWork.Current is null ? ActivitySamplingResult.None : ActivitySamplingResult.AllData,
            ActivityStarted = OnStarted,
            ActivityStopped = OnStopped,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static void OnStarted(Activity activity)
    {
        if (TrackedWork.Current is not { } work)
            return;
        // Another flow can stop the activity, for example by disposing a data reader.
        activity.SetCustomProperty(WorkProperty, work);
        if (activity.Source.Name == Http)
            work.HttpRequestStarted();
        else
            work.DatabaseActivityStarted(activity);
    }

    private static void OnStopped(Activity activity)
    {
        if (activity.GetCustomProperty(WorkProperty) is not TrackedWork work)
            return;
        if (activity.Source.Name == Http)
            work.HttpRequestEnded();
        else
            work.DatabaseActivityEnded(activity);
    }

    private static MeterListener ListenToBytes()
    {
        MeterListener listener = new()
        {
            // The prefix of the names depends on the version of Npgsql.
            InstrumentPublished = (instrument, own) =>
            {
                bool isRead = instrument.Name.EndsWith(".bytes_read", StringComparison.Ordinal);
                if (instrument.Meter.Name == Npgsql && (isRead || instrument.Name.EndsWith(".bytes_written", StringComparison.Ordinal)))
                    own.EnableMeasurementEvents(instrument, isRead);
            },
        };
        listener.SetMeasurementEventCallback<long>((_, bytes, _, isRead) =>
        {
            if (isRead is true)
                TrackedWork.Current?.DatabaseResponded();
            else if (bytes > TerminateBytes)
                TrackedWork.Current?.DatabaseRequestSent();
        });
        listener.Start();
        return listener;
    }
}
