namespace Coordinator.Simulation.Bugs;

/// <summary>
/// A block of consecutive source lines and its replacement. Indentation is ignored when the lines are matched.
/// </summary>
/// <param name="File">The path relative to the repository root.</param>
internal sealed record SourceChange(string File, IReadOnlyList<string> Lines, IReadOnlyList<string> Changed)
{
    /// <summary>The directory of the file's project, relative to the repository root.</summary>
    public string Project => File[..File.IndexOf('/', File.IndexOf("Coordinator.", StringComparison.Ordinal))];

    /// <summary>Applies the change to a file's lines.</summary>
    /// <exception cref="InvalidOperationException">The lines do not occur exactly once.</exception>
    public string[] ApplyTo(string[] text)
    {
        int[] places = [.. Enumerable.Range(0, Math.Max(0, text.Length - Lines.Count + 1)).Where(place => IsAt(text, place))];
        return places is [int only]
            ? [.. text[..only], .. Changed, .. text[(only + Lines.Count)..]]
            : throw new InvalidOperationException(
                $"{File} {(places.Length == 0 ? "no longer contains" : "has more than one match for")} these lines:\n{string.Join('\n', Lines)}");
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
