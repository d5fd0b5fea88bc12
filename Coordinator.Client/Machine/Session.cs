using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

internal enum SessionPhase
{
    /// <summary>Asked for; the nonce makes repeats safe.</summary>
    Opening,

    /// <summary>New requests go here.</summary>
    Open,

    /// <summary>Kept alive for what it still holds and waits for, and for its keys.</summary>
    Draining,

    /// <summary>Lost or ended: for good.</summary>
    Over,
}

/// <summary>One session of the client. Invariant: a session that is over never becomes alive again.</summary>
internal sealed class Session(byte[] nonce, long correlationId)
{
    /// <summary>For callers whose request needed it.</summary>
    public const string LossText = "The session was lost, and with it all that it held.";

    public long Id { get; set; }

    public SessionPhase Phase { get; set; } = SessionPhase.Opening;

    public byte[] Nonce { get; } = nonce;

    public RequestWindow Window { get; } = new();

    /// <summary>Of the create request.</summary>
    public long CorrelationId { get; } = correlationId;

    /// <summary>
    /// The first time it was asked for; null before. An answer may belong to that first request, so its life counts
    /// from there.
    /// </summary>
    public ClientInstant? FirstSent { get; set; }

    public bool IsCreateOnWire { get; set; }

    public int CreateFailures { get; set; }

    public TimeSpan CreateRetryAt { get; set; }

    public TimeSpan Ttl { get; set; }

    public SessionLifetime? Lifetime { get; set; }

    public TimeSpan KeepAliveSentAt { get; set; } = TimeSpan.MinValue;

    public LinkedList<Holding> Holdings { get; } = new();

    /// <summary>Keys may be bound to it, or jobs followed in it. They are to last as long as the client, and so is the session.</summary>
    public bool HasKeys { get; set; }

    /// <summary>It was lost here, and the cluster is to end it once all is answered that was still to be said in it.</summary>
    public bool IsToBeEnded { get; set; }

    /// <summary>Operations of the session that have no answer yet.</summary>
    public int OpenOperations { get; set; }

    /// <summary>Tells of holdings that end against their holders' will; from the first grant on.</summary>
    public SessionStream? Observer { get; set; }

    /// <summary>The cluster does not tell for now.</summary>
    public bool IsUnobserved { get; set; }

    /// <summary>What the observer was told last, and the log index that it was so at; null: nothing yet.</summary>
    public (long Index, ILookup<ResourceKey, SessionHolding> Holdings)? Told { get; set; }

    /// <summary>What watches this session's deadline: the client's threads know its type.</summary>
    public object? Monitor { get; set; }

    public bool IsAlive => Phase is SessionPhase.Open or SessionPhase.Draining;

    /// <summary>False: another one has taken over, and nothing is left in this one.</summary>
    public bool IsNeeded => this is not { Phase: SessionPhase.Draining, Holdings.Count: 0, HasKeys: false };

    /// <summary>What has been sent so far can't tell whether it still lives: the clocks have parted since.</summary>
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
