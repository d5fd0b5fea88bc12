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

    /// <summary>Stops the silo. Call this method only after the failed start attempt has completed.</summary>
    public static async Task StopAsync(OrleansSilo silo)
    {
        // Orleans stops a silo only if its status is Running, so set that status first. Stopping the lifecycle directly
        // does not work, because disposing the silo would then wait forever.
        SetStatus(silo, "Running");
        using CancellationTokenSource timeout = new(StopTimeout);
        try
        {
            await silo.StopAsync(timeout.Token);
        }
        finally
        {
            // Disposing the silo waits for the Terminated status. Set it here, because Orleans never sets it if the
            // silo could not open its ports.
            SetStatus(silo, "Terminated");
        }
    }

    /// <summary>Sets the silo's internal status through reflection, because Orleans has no public API for it.</summary>
    private static void SetStatus(OrleansSilo silo, string name)
    {
        PropertyInfo? status = typeof(OrleansSilo).GetProperty("SystemStatus", BindingFlags.Instance | BindingFlags.NonPublic);
        FieldInfo value = status?.PropertyType.GetField(name)
            ?? throw new NotSupportedException($"The silo cannot be stopped after its failed start: this version of Orleans has no SystemStatus.{name}.");
        status.SetValue(silo, value.GetValue(null));
    }
}
