using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>Which access policy held after each entry, and whose each session and lease is: read from the committed entries alone.</summary>
internal sealed class RightsLedger
{
    private static readonly Identity Nobody = new();

    private readonly List<(long Index, PlainPolicy Policy)> _policies = [];

    /// <summary>By the index of the entry that made the session or the lease: that is its id.</summary>
    private readonly SortedDictionary<long, Identity> _owners = [];

    public bool HasPolicy => _policies.Count > 0;

    /// <summary>Sessions and leases that ever were.</summary>
    public IEnumerable<long> Owned => _owners.Keys;

    public void Follow(CommittedEntry entry)
    {
        if (entry.Command is not { } command || entry.Result.Error != ErrorCode.Ok)
            return;
        if (command.PutAccessPolicy is { } put)
            _policies.Add((entry.Index, new PlainPolicy(put.Policy)));
        else if (command.CreateSession is not null)
            _owners.TryAdd(entry.Result.SessionId, command.Identity ?? Nobody);
        else if (command.AcquireLease is not null)
            _owners.TryAdd(entry.Result.Token, command.Identity ?? Nobody);
    }

    /// <summary>After the entry.</summary>
    public PlainPolicy PolicyAt(long index) => _policies.FindLast(known => known.Index <= index).Policy ?? PlainPolicy.None;

    /// <summary>Null: there never was such a session or lease.</summary>
    public Identity? OwnerOf(long id) => _owners.GetValueOrDefault(id);
}
