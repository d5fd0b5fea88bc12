using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

internal enum SessionPhase
{
    /// <summary>The create request is pending. Its nonce makes retries safe.</summary>
    Opening,

    /// <summary>The session accepts new requests.</summary>
    Open,

    /// <summary>The session is kept alive only for its remaining grants, waits and bound keys.</summary>
    Draining,

    /// <summary>The session was lost or ended. This phase is final.</summary>
    Over,
}

/// <summary>One session of the client. Invariant: a session that has ended never becomes alive again.</summary>
internal sealed class Session(byte[] nonce, long correlationId)
{
    /// <summary>The error message for requests that needed the lost session.</summary>
    public const string LossText = "The session was lost, together with all of its grants.";

    public long Id { get; set; }

    public SessionPhase Phase { get; set; } = SessionPhase.Opening;

    public byte[] Nonce { get; } = nonce;

    public RequestWindow Window { get; } = new();

    /// <summary>The correlation ID of the create request.</summary>
    public long CorrelationId { get; } = correlationId;

    /// <summary>
    /// The time at which the create request was first sent, or <see langword="null"/> before that. The lifetime is
    /// measured from this time, because a response can belong to the first attempt.
    /// </summary>
    public ClientInstant? FirstSent { get; set; }

    public bool IsCreateOnWire { get; set; }

    public int CreateFailures { get; set; }

    public TimeSpan CreateRetryAt { get; set; }

    public TimeSpan Ttl { get; set; }

    public SessionLifetime? Lifetime { get; set; }

    public TimeSpan KeepAliveSentAt { get; set; } = TimeSpan.MinValue;

    public LinkedList<Holding> Holdings { get; } = new();

    /// <summary>
    /// Whether the session might have bound keys or followed jobs. Those must last as long as the client, so the
    /// session must too.
    /// </summary>
    public bool HasKeys { get; set; }

    /// <summary>
    /// Whether the session was lost locally and must be ended in the cluster after its remaining operations complete.
    /// </summary>
    public bool IsToBeEnded { get; set; }

    /// <summary>The number of the session's operations that have no response yet.</summary>
    public int OpenOperations { get; set; }

    /// <summary>The stream that reports revoked grants and release requests. It starts with the first grant.</summary>
    public SessionStream? Observer { get; set; }

    /// <summary>Whether the cluster has temporarily rejected the <see cref="Observer"/> stream.</summary>
    public bool IsUnobserved { get; set; }

    /// <summary>
    /// The latest list of grants from the observer and its log index, or <see langword="null"/> if no list has arrived.
    /// </summary>
    public (long Index, ILookup<ResourceKey, SessionHolding> Holdings)? Told { get; set; }

    /// <summary>
    /// The monitor of this session's deadline. It is opaque to the machine, and only the client's threads know its
    /// type.
    /// </summary>
    public object? Monitor { get; set; }

    public bool IsAlive => Phase is SessionPhase.Open or SessionPhase.Draining;

    /// <summary>
    /// Whether the session is still needed. It is not needed after another session has replaced it and it has no grants
    /// or keys left.
    /// </summary>
    public bool IsNeeded => this is not { Phase: SessionPhase.Draining, Holdings.Count: 0, HasKeys: false };

    /// <summary>Whether a keep-alive is needed now, because the clocks diverged after the last one was sent.</summary>
    public bool IsAskedAfterJump => KeepAliveSentAt < Lifetime!.JumpSeenAt;

    public Command MakeCreate(string metadata) => new()
    {
        CreateSession = new CreateSession
        {
            Nonce = Google.Protobuf.ByteString.CopyFrom(Nonce),
            TtlUs = (long)Ttl.TotalMicroseconds,
            Metadata = metadata,
        },
    };
}
