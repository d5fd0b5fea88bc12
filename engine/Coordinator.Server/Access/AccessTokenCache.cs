using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Contracts;
using Coordinator.Grains;
using Google.Protobuf;

namespace Coordinator.Silo.Access;

/// <summary>
/// Looks access tokens up in the first group's state, and remembers the answer for a moment. Invariants: a token that has expired
/// is refused at once, one that was ended within <see cref="FoundFor"/>; a token that was just made is found; and however many wrong ones
/// come, the good ones stay remembered. Thread-safe.
/// </summary>
internal sealed class AccessTokenCache(GroupGateway tokens, TimeProvider time)
{
    /// <summary>How every token of this service begins, so that people and scanners recognise one that has leaked.</summary>
    public const string Prefix = "crd_";

    public static readonly TimeSpan FoundFor = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan MissedFor = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    /// <summary>A token that was confirmed so long before the group fell silent counts as good until it is heard again.</summary>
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

    /// <returns>The token, or null if it is not good; with an error the group can't say now.</returns>
    /// <param name="address">Of who shows it.</param>
    public Task<(AccessTokenInfo? Token, ErrorCode Error)> FindAsync(string token, string address, CancellationToken abandoned) =>
        FindAsync(HashOf(token), address, abandoned);

    /// <summary>Of somebody who was let in by it. As long as the group can't say, it is.</summary>
    public async Task<bool> IsStillGoodAsync(string token, CancellationToken abandoned) =>
        await FindAsync(HashOf(token), stranger: null, abandoned) is { Token: not null } or { Error: not ErrorCode.Ok };

    /// <param name="stranger">The address of who shows it; null: it was good before, and whatever else comes from there the group is asked.</param>
    private async Task<(AccessTokenInfo? Token, ErrorCode Error)> FindAsync(ByteString hash, string? stranger, CancellationToken abandoned)
    {
        if (_found.TryGetValue(hash, out Entry? known) && time.GetElapsedTime(known.At) < FoundFor)
            return (Unexpired(known.Token), ErrorCode.Ok);
        if (known is null && _missedAt.TryGetValue(hash, out long missedAt) && time.GetElapsedTime(missedAt) < MissedFor)
            return (null, ErrorCode.Ok);
        // It is looked up to the end and remembered, so that who gives up too early finds it the next time.
        return await LookUpAsync(hash, known, known is null ? stranger : null).WaitAsync(abandoned);
    }

    private async Task<(AccessTokenInfo? Token, ErrorCode Error)> LookUpAsync(ByteString hash, Entry? known, string? stranger)
    {
        QueryAnswer answer = await AskAsync(hash, stranger);
        long now = time.GetTimestamp();
        if (answer.Error is not (ErrorCode.Ok or ErrorCode.TokenNotFound or ErrorCode.InvalidRequest))
        {
            // Without the group nothing can be changed either: what was good when it was last heard still is.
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
    /// A replica here answers without a quorum. If it is up to date, only what it does not know may be newer than itself; and however old
    /// it is, nobody has made up what it knows.
    /// </summary>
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
    /// The replica here may not have heard for long that a token was made or ended: where nobody else answers it is believed that one
    /// is good, and not that there is none.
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
            // No quorum answers.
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

    /// <param name="At">When the group was asked last.</param>
    /// <param name="ConfirmedAt">When it has answered.</param>
    private sealed record Entry(AccessTokenInfo Token, long At, long ConfirmedAt);
}
