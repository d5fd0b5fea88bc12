using System.Buffers.Binary;
using Coordinator.Contracts;
using Google.Protobuf;

namespace Coordinator.Grains;

/// <summary>
/// Executes configuration writes once (safety rule 14), in sessions that store the results of many writes. Invariant:
/// a write's session and request ID depend only on the request, so a retry finds them from any silo.
/// </summary>
/// <remarks>
/// Requests whose nonces have a time within the same 128 ms share a session, which expires a minute after its last use.
/// That time is never compared with a clock, so the caller's <c>WriteNonceSource</c> can choose it. A full session
/// stays full, because no result is acknowledged, so a retry overflows to the same session as the first attempt.
/// </remarks>
internal static class ConfigWriteSessionPool
{
    /// <summary>The number of low bits of a nonce's millisecond that do not affect the choice of a session.</summary>
    private const int IntervalBits = 7;

    /// <summary>The number of bits of the request ID that divide the overflow of a session among others.</summary>
    private const int OverflowBits = 4;

    private static readonly TimeSpan RetryWindow = TimeSpan.FromMinutes(1);

    /// <param name="isWithdrawal">Whether to consume the request ID instead of writing (safety rule 30).</param>
    public static async Task<CommandResult> ExecuteAsync(ApiGrainRequestSender requests, Command write, Guid nonce, bool isWithdrawal)
    {
        if (nonce.Version != 7)
        {
            throw ApiGrainRequestSender.Failure(
                ErrorCode.InvalidRequest, $"The nonce {nonce} contains no time. Omit it, or create it with Guid.CreateVersion7().");
        }
        ApiGrainRequestSender.Validate(write);
        ByteString identity = ApiGrainRequestSender.NonceOf(nonce, write);
        write.RequestId = Math.Max(1, BinaryPrimitives.ReadInt64BigEndian(identity.Span) & long.MaxValue);
        // The first 48 bits of a version 7 GUID are its creation time in milliseconds.
        long interval = BinaryPrimitives.ReadInt64BigEndian(nonce.ToByteArray(bigEndian: true)) >>> (16 + IntervalBits);
        for (int bits = 0; ; bits += OverflowBits)
        {
            // The leading bit distinguishes parts of different lengths.
            long part = (1L << bits) | (write.RequestId & ((1L << bits) - 1));
            CommandResult session = await requests.OpenSessionAsync(SessionNonceOf(interval, part), RetryWindow, default, ErrorCode.RequestMismatch);
            // Another identity can predict a real time and occupy its session, but cannot predict the whole nonce.
            if (session.Error == ErrorCode.RequestMismatch)
                session = await requests.OpenSessionAsync(identity, RetryWindow);
            write.SessionId = session.SessionId;
            CommandResult result = isWithdrawal
                ? await requests.ExecuteAsync(
                    new Command { SessionId = write.SessionId, CancelWait = new() { RequestId = write.RequestId } },
                    ErrorCode.TooManyOpenRequests, ErrorCode.RequestMismatch)
                : await requests.ExecuteAsync(write, ErrorCode.TooManyOpenRequests, ErrorCode.ConditionFailed, ErrorCode.KeyNotFound);
            if (result.Error != ErrorCode.TooManyOpenRequests)
                return result;
        }
    }

    private static ByteString SessionNonceOf(long interval, long part)
    {
        Span<byte> nonce = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(nonce, interval);
        BinaryPrimitives.WriteInt64BigEndian(nonce[sizeof(long)..], part);
        return ByteString.CopyFrom(nonce);
    }
}
