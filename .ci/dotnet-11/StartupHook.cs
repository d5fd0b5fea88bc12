using System.Reflection;

/// <summary>
/// Records the runtime and the main libraries that a process loads, as lines of "PROGRAM ASSEMBLY VERSION" in the
/// directory that COORDINATOR_LOADED_VERSIONS names. The runtime requires this type name, without a namespace.
/// </summary>
internal static class StartupHook
{
    private static readonly string[] Recorded = ["System.Private.CoreLib", "Microsoft.Extensions.Hosting", "Npgsql", "Orleans.Runtime"];
    private static readonly Lock Gate = new();

    public static void Initialize()
    {
        if (Environment.GetEnvironmentVariable("COORDINATOR_LOADED_VERSIONS") is not { } directory)
            return;

        // Write each line immediately, because the tests kill many processes.
        string file = Path.Combine(directory, $"{Guid.NewGuid():N}");
        Record(file, typeof(object).Assembly);
        AppDomain.CurrentDomain.AssemblyLoad += (_, loaded) => Record(file, loaded.LoadedAssembly);
    }

    private static void Record(string file, Assembly assembly)
    {
        string? name = assembly.GetName().Name;
        if (Array.IndexOf(Recorded, name) < 0)
            return;

        string? version = assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+', '-', ' ')[0].TrimEnd('.');
        string line = $"{Assembly.GetEntryAssembly()?.GetName().Name} {name} {version}\n";
        lock (Gate)
            File.AppendAllText(file, line);
    }
}
