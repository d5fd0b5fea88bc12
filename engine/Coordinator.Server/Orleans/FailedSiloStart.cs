using System.Reflection;
using OrleansSilo = Orleans.Runtime.Silo;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Stops a silo whose start has failed. Orleans does not undo the stages that were started, and disposing the host
/// leaves the silo's ports and connections open.
/// </summary>
internal static class FailedSiloStart
{
    /// <summary>How long the silo can take to record its shutdown in the membership table.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Call this method only after the start has ended.</summary>
    public static async Task StopAsync(OrleansSilo silo)
    {
        // Orleans stops only a running silo. Stopping the lifecycle directly is no alternative, because the silo's
        // disposal would then wait forever.
        SetStatus(silo, "Running");
        using CancellationTokenSource timeout = new(StopTimeout);
        try
        {
            await silo.StopAsync(timeout.Token);
        }
        finally
        {
            // Disposal waits for this status. The stage that sets it does not run if the silo could not open its ports.
            SetStatus(silo, "Terminated");
        }
    }

    /// <summary>Orleans has no public way to set the status.</summary>
    private static void SetStatus(OrleansSilo silo, string name)
    {
        PropertyInfo? status = typeof(OrleansSilo).GetProperty("SystemStatus", BindingFlags.Instance | BindingFlags.NonPublic);
        FieldInfo value = status?.PropertyType.GetField(name)
            ?? throw new NotSupportedException($"The silo cannot be stopped after its failed start: this version of Orleans has no SystemStatus.{name}.");
        status.SetValue(silo, value.GetValue(null));
    }
}
