using Coordinator.Client.Liveness;

namespace Coordinator.Tests.Client;

/// <summary>An xUnit fact that is skipped on platforms without liveness files.</summary>
public sealed class LivenessFactAttribute : FactAttribute
{
    public LivenessFactAttribute() =>
        Skip = LinuxFileInterop.IsSupported && File.ReadAllText("/proc/mounts").Contains(" /dev/shm tmpfs rw", StringComparison.Ordinal)
        ? null
        : "Liveness files require Linux with a tmpfs at /dev/shm.";
}
