using System.Reflection;

namespace Coordinator.Grains;

/// <summary>Which version this is, and of which commit it was built.</summary>
internal static class ProgramVersion
{
    public static string Number { get; } =
        typeof(ProgramVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion;

    public static string Line { get; } = $"Coordinator {Number}";
}
