namespace Coordinator.Benchmarks;

/// <summary>The option <c>--baseline FOLDER</c>, which measures another build in the same run.</summary>
internal static class BaselineOption
{
    private const string Name = "--baseline";

    /// <summary>Removes the option from the arguments.</summary>
    /// <param name="program">The other build's program, or <see langword="null"/> if the option is missing.</param>
    /// <returns><see langword="false"/> after printing the usage if the option is invalid.</returns>
    public static bool TryTake(ref string[] args, out string? program)
    {
        program = null;
        int index = Array.IndexOf(args, Name);
        if (index < 0)
            return true;
        string file = Path.GetFileName(typeof(BaselineOption).Assembly.Location);
        if (args.ElementAtOrDefault(index + 1) is not { } folder || !File.Exists(Path.Combine(folder, file)))
        {
            Console.Error.WriteLine($"{Name} needs a folder that contains {file}.");
            return false;
        }
        (program, args) = (Path.GetFullPath(Path.Combine(folder, file)), [.. args[..index], .. args[(index + 2)..]]);
        return true;
    }
}
