using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Records the access policy after each entry and the owner of each session and lease, using only the committed
/// entries.
/// </summary>
internal sealed class AccessPolicyHistory
{
    private static readonly Identity Nobody = new();

    private readonly List<(long Index, AccessPolicyModel Policy)> _policies = [];

    /// <summary>
    /// The owner of each session and lease, by ID. The ID is the index of the log entry that created the session or
    /// lease.
    /// </summary>
    private readonly SortedDictionary<long, Identity> _owners = [];

    public bool HasPolicy => _policies.Count > 0;

    /// <summary>The IDs of all sessions and leases that ever existed.</summary>
    public IEnumerable<long> Owned => _owners.Keys;

    public void Follow(CommittedEntry entry)
    {
        if (entry.Command is not { } command || entry.Result.Error != ErrorCode.Ok)
            return;
        if (command.PutAccessPolicy is { } put)
            _policies.Add((entry.Index, new AccessPolicyModel(put.Policy)));
        else if (command.CreateSession is not null)
            _owners.TryAdd(entry.Result.SessionId, command.Identity ?? Nobody);
        else if (command.AcquireLease is not null)
            _owners.TryAdd(entry.Result.Token, command.Identity ?? Nobody);
    }

    /// <summary>Returns the policy after an entry.</summary>
    public AccessPolicyModel PolicyAt(long index) => _policies.FindLast(known => known.Index <= index).Policy ?? AccessPolicyModel.None;

    /// <summary>Returns the owner of a session or lease, or <see langword="null"/> if it never existed.</summary>
    public Identity? OwnerOf(long id) => _owners.GetValueOrDefault(id);
}
