using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Replica.State;

/// <summary>Of the token itself only its hash is kept: whoever reads the log or a snapshot cannot use it.</summary>
internal sealed record AccessToken(
    long Id, ByteString Hash, string Identity, IReadOnlyList<string> Groups, long CreatedUnixMs, long ExpiresUnixMs, string CreatedBy,
    string Note);

/// <summary>
/// The tokens by which silos recognise callers. Invariants: no two have one hash; ids are the indexes of the entries that made
/// them. When one expires is for the silo to say that is shown it: here no clock is asked.
/// </summary>
internal sealed class AccessTokenTable
{
    public const int TokensMax = 10_000;

    /// <summary>So long after its end a token is not forgotten.</summary>
    private const long KeptAfterEndMs = 30L * 24 * 3600 * 1000;

    private readonly SortedBlocks<long, AccessToken, Int64Order> _byId = new();

    // Only ever asked for a hash at hand, never walked.
    private readonly Dictionary<ByteString, AccessToken> _byHash = [];

    public SortedBlocks<long, AccessToken, Int64Order> ById => _byId;

    public AccessToken? Find(ByteString hash) => _byHash.GetValueOrDefault(hash);

    public OperationResult Create(CreateAccessToken create, string createdBy, in ApplyContext context)
    {
        // A repeat: the silo has not heard of the first time.
        if (Find(create.Hash) is { } known)
            return OperationResult.Done(known.Id);
        long forgettableMs = create.CreatedUnixMs - KeptAfterEndMs;
        if (context.Level < FeatureLevels.HoldsApart)
            Forget(forgettableMs);
        // The clock of the silo that makes the token may be wrong: no more than there has to be room for.
        else if (_byId.Count >= TokensMax && FindFirstEnded(forgettableMs) is { } ended)
            Remove(ended);
        if (_byId.Count >= TokensMax)
            return OperationResult.Refused(ErrorCode.TooManyTokens);
        Add(new AccessToken(
            context.Index, create.Hash, create.Identity, [.. create.Groups], create.CreatedUnixMs, create.ExpiresUnixMs, createdBy,
            create.Note));
        return OperationResult.Done(context.Index);
    }

    public OperationResult End(long id, out AccessToken? ended)
    {
        if (!_byId.TryGet(id, out ended))
            return OperationResult.Refused(ErrorCode.TokenNotFound);
        Remove(ended);
        return OperationResult.Done(id);
    }

    public void Add(AccessToken token)
    {
        _byId.Add(token.Id, token);
        _byHash.Add(token.Hash, token);
    }

    public static AccessTokenInfo Describe(AccessToken token) => new()
    {
        TokenId = token.Id,
        Identity = token.Identity,
        Groups = { token.Groups },
        CreatedUnixMs = token.CreatedUnixMs,
        ExpiresUnixMs = token.ExpiresUnixMs,
        CreatedBy = token.CreatedBy,
        Note = token.Note,
    };

    private AccessToken? FindFirstEnded(long endedBeforeMs)
    {
        AccessToken? first = null;
        foreach (AccessToken token in _byId.All())
        {
            if (token.ExpiresUnixMs != 0 && token.ExpiresUnixMs < (first?.ExpiresUnixMs ?? endedBeforeMs))
                first = token;
        }
        return first;
    }

    private void Forget(long endedBeforeMs)
    {
        var ended = new List<AccessToken>();
        foreach (AccessToken token in _byId.All())
        {
            if (token.ExpiresUnixMs != 0 && token.ExpiresUnixMs < endedBeforeMs)
                ended.Add(token);
        }
        ended.ForEach(Remove);
    }

    private void Remove(AccessToken token)
    {
        _byId.Remove(token.Id);
        _byHash.Remove(token.Hash);
    }
}
