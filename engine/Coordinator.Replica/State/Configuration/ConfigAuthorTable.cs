using System.Runtime.InteropServices;
using System.Text;

namespace Coordinator.Replica.State;

/// <summary>The authors of the current keys. Memory and snapshots contain each of these authors once.</summary>
internal sealed class ConfigAuthorTable
{
    private const int MaxLength = 256;

    // This dictionary is never enumerated, so its order cannot affect the replicated state.
    private readonly Dictionary<string, (string Author, int Keys)> _authors = new(StringComparer.Ordinal);

    public long Bytes { get; private set; }

    /// <summary>Describes the author of a change. Changing the result needs a feature level.</summary>
    public static string Describe(string caller, string client, string address)
    {
        string author = caller.Length == 0 ? (client.Length == 0 ? address : client) : client.Length == 0 ? caller : $"{caller}, {client}";
        return author.Length <= MaxLength ? author : author[..(char.IsHighSurrogate(author[MaxLength - 1]) ? MaxLength - 1 : MaxLength)];
    }

    public string Intern(string author) => _authors.TryGetValue(author, out (string Author, int Keys) known) ? known.Author : author;

    /// <summary>Counts a key of an author.</summary>
    /// <param name="keys">1 for an added key, or -1 for a removed key.</param>
    public void Count(string author, int keys)
    {
        if (author.Length == 0)
            return;
        ref (string Author, int Keys) entry = ref CollectionsMarshal.GetValueRefOrAddDefault(_authors, author, out bool exists);
        entry = (exists ? entry.Author : author, entry.Keys + keys);
        if (!exists || (entry.Keys == 0 && _authors.Remove(author)))
            Bytes += keys * Encoding.UTF8.GetByteCount(author);
    }
}
