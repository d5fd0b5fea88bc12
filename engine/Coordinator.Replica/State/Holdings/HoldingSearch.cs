using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Searches for resources of any kind that have holders or waiters. One query examines a limited number of resources,
/// holders and waiters, because the replica processes nothing else while the query runs.
/// </summary>
internal static class HoldingSearch
{
    public const int MaxLooks = 10_000;

    public static readonly HoldingKind[] Kinds = Enum.GetValues<HoldingKind>();

    public static QueryAnswer Respond(HoldingTable holdings, FindHoldings find, long nowUs, QueryAnswer response)
    {
        var page = new StateQueries.Page(find.Limit);
        int looks = MaxLooks;
        var resources = new ByName(holdings, find);
        while (resources.MoveNext())
        {
            Resource resource = resources.Current;
            if (looks <= 0)
            {
                response.More = true;
                break;
            }
            looks--;
            bool isSkipped = find.SkipPartitions && PartitionLocks.Includes(resource);
            if (!isSkipped && (!find.WaitedFor || resource.Queue.Count > 0) && Has(resource, find.Text, ref looks))
            {
                LockInfo info = HoldingQueries.Describe(resource, nowUs);
                if (!page.Takes(info.CalculateSize()))
                {
                    response.More = true;
                    break;
                }
                response.Locks.Add(info);
            }
            response.LastName = resource.Name;
            response.LastKind = resource.Kind;
        }
        return response;
    }

    private static bool Has(Resource resource, string text, ref int looks) =>
        Has(resource.Name, text) || Has(resource.Holders, text, ref looks) || Has(resource.Queue, text, ref looks);

    private static bool Has(LinkedList<ClaimPart> claims, string text, ref int looks)
    {
        for (LinkedListNode<ClaimPart>? node = claims.First; node is not null; node = node.Next)
        {
            looks--;
            Claim claim = node.Value.Claim;
            if (Has(claim.Label, text) || Has(claim.Value, text) || Has(claim.TraceId, text)
                || (claim.Session is { } session && (Has(session.Metadata, text) || Has(session.Owner.Name, text))))
            {
                return true;
            }
        }
        return false;
    }

    private static bool Has(string words, string text) => words.Contains(text, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Merges the resources of all kinds, ordered by name and then by kind. Each kind has its own namespace.
    /// </summary>
    private struct ByName
    {
        private readonly SortedBlocks<string, Resource, OrdinalOrder>.Cursor[] _next;
        private readonly bool[] _hasNext;
        private readonly string _prefix;
        private int _at = -1;

        public ByName(HoldingTable holdings, FindHoldings find)
        {
            _prefix = find.Prefix;
            _next = new SortedBlocks<string, Resource, OrdinalOrder>.Cursor[Kinds.Length];
            _hasNext = new bool[Kinds.Length];
            for (int i = 0; i < Kinds.Length; i++)
            {
                if (find.HasKind && Kinds[i] != find.Kind)
                    continue;
                SortedBlocks<string, Resource, OrdinalOrder> all = holdings.Of(Kinds[i]);
                bool isSeen = Kinds[i] <= find.AfterKind;
                _next[i] = string.CompareOrdinal(find.AfterName, find.Prefix) < 0 || find.AfterName.Length == 0 ? all.From(find.Prefix)
                    : isSeen ? all.After(find.AfterName) : all.From(find.AfterName);
                Advance(i);
            }
        }

        public readonly Resource Current => _next[_at].Current;

        public bool MoveNext()
        {
            if (_at >= 0)
                Advance(_at);
            _at = -1;
            for (int i = 0; i < _next.Length; i++)
            {
                if (_hasNext[i] && (_at < 0 || string.CompareOrdinal(_next[i].Key, _next[_at].Key) < 0))
                    _at = i;
            }
            return _at >= 0;
        }

        private readonly void Advance(int i) =>
            _hasNext[i] = _next[i].MoveNext() && _next[i].Key.StartsWith(_prefix, StringComparison.Ordinal);
    }
}
