using System.Net.Sockets;
using Microsoft.Extensions.Hosting.Systemd;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Notifies systemd, or any service manager that sets NOTIFY_SOCKET, when the silo is ready and when it stops.
/// </summary>
/// <remarks>
/// A failed notification does not affect the silo. The manager is never kept waiting for other machines, because the
/// local boot may depend on this service.
/// </remarks>
internal sealed class ServiceManager(ISystemdNotifier notifier, ILogger logger, TimeProvider time)
{
    /// <summary>Longer than any startup that does not wait for other silos or a database.</summary>
    internal static readonly TimeSpan StartMax = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Reports readiness when the silo has started or after <see cref="StartMax"/>, whichever is first. Completes with
    /// <paramref name="starting"/>.
    /// </summary>
    public async Task FollowAsync(Task starting)
    {
        try
        {
            await starting.WaitAsync(StartMax, time);
            Tell(ServiceState.Ready);
        }
        catch (TimeoutException) when (!starting.IsCompleted)
        {
            Tell(new ServiceState("STATUS=Waiting for other servers or a database"));
            Tell(ServiceState.Ready);
            await starting;
            Tell(new ServiceState("STATUS=Serving"));
        }
    }

    public void TellStopping() => Tell(ServiceState.Stopping);

    private void Tell(ServiceState state)
    {
        try
        {
            if (notifier.IsEnabled)
                notifier.Notify(state);
        }
        catch (SocketException e)
        {
            logger.ServiceManagerNotTold(e.Message);
        }
    }
}
