namespace Coordinator.Simulation.Bugs;

/// <summary>Some lines of a file that stand together, and what takes their place. How far they are indented doesn't matter.</summary>
/// <param name="File">From the top of the repository on.</param>
internal sealed record SourceChange(string File, IReadOnlyList<string> Lines, IReadOnlyList<string> Changed)
{
    /// <summary>The directory of the file's project, relative to the repository root.</summary>
    public string Project => File[..File.IndexOf('/', File.IndexOf("Coordinator.", StringComparison.Ordinal))];

    /// <exception cref="InvalidOperationException">The lines are not there, or more than once.</exception>
    public string[] ApplyTo(string[] text)
    {
        int[] places = [.. Enumerable.Range(0, Math.Max(0, text.Length - Lines.Count + 1)).Where(place => IsAt(text, place))];
        return places is [int only]
            ? [.. text[..only], .. Changed, .. text[(only + Lines.Count)..]]
            : throw new InvalidOperationException(
                $"{File} has these lines {(places.Length == 0 ? "no longer" : "more than once")}:\n{string.Join('\n', Lines)}");
    }

    private bool IsAt(string[] text, int place)
    {
        for (int i = 0; i < Lines.Count; i++)
        {
            if (!text[place + i].AsSpan().Trim().SequenceEqual(Lines[i].AsSpan().Trim()))
                return false;
        }
        return true;
    }
}
