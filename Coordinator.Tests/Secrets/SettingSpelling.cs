using System.Text;

namespace Coordinator.Tests.Secrets;

/// <summary>One way to store a setting: a key, and the JSON members between that key and the value.</summary>
/// <param name="Name">The key without the application's prefix.</param>
internal sealed record SettingSpelling(string Name, IReadOnlyList<string> Members, Encoding Encoding)
{
    private static readonly string[] Separators = ["/", ":", "__"];

    /// <summary>Draws the case of each segment, the separators, the depth of the key and the encoding.</summary>
    public static SettingSpelling Draw(Random random, string path)
    {
        string[] segments = [.. path.Split(':').Select(segment => random.Next(3) == 0 ? segment.ToUpperInvariant() : segment)];
        int depth = Math.Min(random.Next(segments.Length + 2), segments.Length);
        return new SettingSpelling(
            depth == 0 ? "@root" : segments[..depth].Aggregate((key, segment) => key + Separators[random.Next(3)] + segment),
            depth < segments.Length && random.Next(3) == 0 ? [string.Join(':', segments[depth..])] : segments[depth..],
            random.Next(4) switch { 0 => Encoding.Unicode, 1 => Encoding.UTF8, _ => Encoding.ASCII });
    }

    /// <summary>Returns the key's value. A JSON value is longer than a line of a listing.</summary>
    public byte[] ValueOf(string text) =>
    [
        .. Encoding.GetPreamble(),
        .. Encoding.GetBytes(Members.Count == 0
            ? text
            : $"/*{new string(' ', 100)}*/" + Members.Reverse().Aggregate($"\"{text}\"", (value, member) => $"{{\"{member}\":{value},}}")),
    ];
}
