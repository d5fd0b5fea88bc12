using System.Globalization;

namespace Coordinator.Control;

internal static class Program
{
    private static Task<int> Main(string[] args)
    {
        if (OperatingSystem.IsWindows())
        {
            // Windows finds IANA time zones only through ICU, which it includes. The runtime reads this switch when a
            // culture is first used.
            AppContext.SetSwitch("System.Globalization.Invariant", false);
            CultureInfo.DefaultThreadCurrentCulture = CultureInfo.DefaultThreadCurrentUICulture = CultureInfo.InvariantCulture;
        }

        CommandOutputWriter.EnableBrokenPipeDetection();
        return CommandLineApplication.RunAsync(args);
    }
}
