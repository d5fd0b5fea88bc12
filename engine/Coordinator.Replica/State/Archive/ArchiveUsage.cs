namespace Coordinator.Replica.State;

/// <summary>The part of the archive that belongs to one key or namespace.</summary>
internal abstract class ArchiveUsage(string name)
{
    public string Name { get; } = name;

    public long Bytes { get; set; }

    public int HeapIndex { get; set; }

    /// <summary>The range of revisions that covers all discarded versions, or null if none was discarded.</summary>
    public LinkedListNode<ArchivedVersion>? Lost { get; set; }
}

internal sealed class ArchivedKey(string name, ArchivedNamespace space) : ArchiveUsage(name)
{
    public ArchivedNamespace Namespace { get; } = space;

    /// <summary>The versions that have a value, oldest first. All are newer than the discarded versions.</summary>
    public Queue<LinkedListNode<ArchivedVersion>> Versions { get; } = new(1);

    public ConfigRecord? FindAt(long revision) => Versions.FirstOrDefault(node => node.Value.Covers(revision))?.Value.Record;
}

internal sealed class ArchivedNamespace(string name) : ArchiveUsage(name)
{
    public ArchiveUsageHeap<ArchivedKey> Keys { get; } = new();

    /// <summary>Returns a key's first segment with its slash. Keys without a slash share the empty namespace.</summary>
    public static string NameOf(string key) => key[..(key.IndexOf('/') + 1)];
}
