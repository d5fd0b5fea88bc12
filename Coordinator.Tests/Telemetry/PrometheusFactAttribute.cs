namespace Coordinator.Tests.Telemetry;

/// <summary>Marks a test that runs Prometheus or promtool. The test is skipped if they are not on the PATH.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class PrometheusFactAttribute : FactAttribute
{
    public PrometheusFactAttribute() => Skip = IsOnPath("prometheus") && IsOnPath("promtool") ? null : "Prometheus is not on the PATH.";

    private static bool IsOnPath(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator).Any(folder => File.Exists(Path.Combine(folder, program)));
}
