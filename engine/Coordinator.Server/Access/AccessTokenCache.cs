using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;
using Coordinator.Grains;
using Google.Protobuf;

namespace Coordinator.Server.Access;

/// <summary>Looks up access tokens in the first group's state and caches the results briefly.</summary>
/// <remarks>
/// An expired token is rejected immediately, and a revoked token within <see cref="FoundFor"/>. A newly created token
/// is always found. Invalid tokens never evict valid tokens from the cache. This type is thread-safe.
/// </remarks>
internal sealed class AccessTokenCache(GroupGateway tokens, TimeProvider time)
{
    /// <summary>
    /// The prefix of every access token, which lets people and secret scanners recognize a leaked token.
    /// </summary>
    public const string Prefix = "crd_";

    public static readonly TimeSpan FoundFor = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan MissedFor = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    /// <summary>
    /// A token that was confirmed within this time before the group became unresponsive stays valid until the group
    /// responds again.
    /// </summary>
    private static readonly TimeSpan StillGoodFor = TimeSpan.FromMinutes(1);
    private const int RememberedMax = 10_000;
    private const int SecretBytes = 32;

    private readonly ConcurrentDictionary<ByteString, Entry> _found = new();
    private readonly ConcurrentDictionary<ByteString, long> _missedAt = new();
    private readonly WrongTokens _wrong = new(time);
    private long _heardAt;

    public static string NewToken() => Prefix + Convert.ToBase64String(RandomNumberGenerator.GetBytes(SecretBytes))
        .TrimEnd('=').Replace('+', '-').Replace('/', '_');

    public static ByteString HashOf(string token) => ByteString.CopyFrom(SHA256.HashData(Encoding.UTF8.GetBytes(token)));

    /// <summary>Looks up an access token.</summary>
    /// <param name="address">The address of the caller that presents the token.</param>
    /// <returns>
    /// The token, or null if it is invalid. An error code means that the group cannot verify the token now.
    /// </returns>
    public Task<(AccessTokenInfo? Token, ErrorCode Error)> FindAsync(string token, string address, CancellationToken abandoned) =>
        FindAsync(HashOf(token), address, abandoned);

    /// <summary>
    /// Checks whether the token of an authenticated caller is still valid. The token counts as valid while the group
    /// cannot verify it.
    /// </summary>
    public async Task<bool> IsStillGoodAsync(string token, CancellationToken abandoned) =>
        await FindAsync(HashOf(token), stranger: null, abandoned) is { Token: not null } or { Error: not ErrorCode.Ok };

    /// <summary>Looks up an access token by its hash.</summary>
    /// <param name="stranger">
    /// The address of the caller, or null if the token was valid before. In that case the lookup is not throttled by
    /// other requests from the address.
    /// </param>
    private async Task<(AccessTokenInfo? Token, ErrorCode Error)> FindAsync(ByteString hash, string? stranger, CancellationToken abandoned)
    {
        if (_found.TryGetValue(hash, out Entry? known) && time.GetElapsedTime(known.At) < FoundFor)
            return (Unexpired(known.Token), ErrorCode.Ok);
        if (known is null && _missedAt.TryGetValue(hash, out long missedAt) && time.GetElapsedTime(missedAt) < MissedFor)
            return (null, ErrorCode.Ok);
        // The lookup completes and is cached even after cancellation, so that a caller with a short timeout succeeds on
        // its next attempt.
        return await LookUpAsync(hash, known, known is null ? stranger : null).WaitAsync(abandoned);
    }

    private async Task<(AccessTokenInfo? Token, ErrorCode Error)> LookUpAsync(ByteString hash, Entry? known, string? stranger)
    {
        QueryAnswer answer = await AskAsync(hash, stranger);
        long now = time.GetTimestamp();
        if (answer.Error is not (ErrorCode.Ok or ErrorCode.TokenNotFound or ErrorCode.InvalidRequest))
        {
            // Tokens cannot be revoked while the group is unavailable. A token that was valid at the group's last
            // response therefore stays valid.
            if (known is null || time.GetElapsedTime(known.ConfirmedAt, Interlocked.Read(ref _heardAt)) > StillGoodFor)
                return (null, answer.Error);
            _found[hash] = known with { At = now };
            return (Unexpired(known.Token), ErrorCode.Ok);
        }
        Interlocked.Exchange(ref _heardAt, now);
        if (answer.AccessTokens.Count == 0)
        {
            _found.TryRemove(hash, out _);
            Remember(_missedAt, hash, now);
            return (null, ErrorCode.Ok);
        }
        Remember(_found, hash, new Entry(answer.AccessTokens[0], now, now));
        return (Unexpired(answer.AccessTokens[0]), ErrorCode.Ok);
    }

    private static void Remember<T>(ConcurrentDictionary<ByteString, T> remembered, ByteString hash, T what)
    {
        if (remembered.Count >= RememberedMax)
            remembered.Clear();
        remembered[hash] = what;
    }

    /// <summary>
    /// Queries the group for a token, using the local replica when possible because it needs no quorum.
    /// </summary>
    /// <remarks>
    /// If the local replica is current, only a token that it does not know needs a quorum read. A token that even a
    /// stale replica knows is not a guess and is therefore not throttled.
    /// </remarks>
    private async Task<QueryAnswer> AskAsync(ByteString hash, string? stranger)
    {
        TokenSender? sender = stranger is null ? null : _wrong.SenderAt(stranger);
        bool isCurrent = tokens.IsCurrentHere;
        bool isOneOfMany = sender?.TryCount() == false;
        QueryAnswer? here = isCurrent || (isOneOfMany && tokens.HasReplica) ? await AskAsync(hash, serializable: true, CancellationToken.None) : null;
        QueryAnswer answer = isCurrent && here is { Error: not ErrorCode.TokenNotFound } ? here
            : isOneOfMany && here is not { AccessTokens.Count: > 0 } ? await sender!.AskInTurnAsync(AskQuorumAsync)
            : await AskQuorumAsync();
        if (!isOneOfMany && answer.AccessTokens.Count > 0)
            sender?.TakeBack();
        return answer;

        Task<QueryAnswer> AskQuorumAsync() =>
            isCurrent ? AskAsync(hash, serializable: false, CancellationToken.None) : AskElsewhereFirstAsync(hash);
    }

    /// <summary>
    /// Tries a quorum read and falls back to the local replica, which may be stale. The fallback is trusted if it finds
    /// the token, but not if it reports the token as missing.
    /// </summary>
    private async Task<QueryAnswer> AskElsewhereFirstAsync(ByteString hash)
    {
        using var timeout = new CancellationTokenSource(Patience, time);
        try
        {
            QueryAnswer answer = await AskAsync(hash, serializable: false, timeout.Token);
            if (answer.Error is ErrorCode.Ok or ErrorCode.TokenNotFound)
                return answer;
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            // No quorum responded in time.
        }
        QueryAnswer here = tokens.HasReplica ? await AskAsync(hash, serializable: true, CancellationToken.None) : new QueryAnswer();
        return here.AccessTokens.Count > 0 ? here : new QueryAnswer { Error = ErrorCode.NoQuorum };
    }

    private Task<QueryAnswer> AskAsync(ByteString hash, bool serializable, CancellationToken abandoned) => tokens.QueryAsync(
        new Query
        {
            Serializable = serializable,
            FindAccessToken = new FindAccessToken { Hash = hash },
            Identity = new Identity { Operator = true },
        },
        abandoned);

    private AccessTokenInfo? Unexpired(AccessTokenInfo token) =>
        token.ExpiresUnixMs != 0 && token.ExpiresUnixMs <= time.GetUtcNow().ToUnixTimeMilliseconds() ? null : token;

    /// <summary>A cached token.</summary>
    /// <param name="At">The timestamp of the last query to the group.</param>
    /// <param name="ConfirmedAt">The timestamp of the group's last confirmation.</param>
    private sealed record Entry(AccessTokenInfo Token, long At, long ConfirmedAt);
}
