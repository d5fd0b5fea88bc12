namespace Coordinator.Contracts;

/// <summary>
/// What a refusal means for a person, in the words of what was wanted: a lock, a reader-writer lock, a semaphore, an election
/// or a lease. Their codes are the same.
/// </summary>
public static class HoldingText
{
    /// <summary>Of what is no holding, or has no words of its own, as <see cref="ErrorText.Of"/>.</summary>
    /// <param name="isShared">Of a lock: it is used as a reader-writer lock.</param>
    public static string Of(ErrorCode code, HoldingKind kind, bool isShared = false)
    {
        string noun = NounOf(kind, isShared);
        bool isElection = kind == HoldingKind.Election;
        return code switch
        {
            ErrorCode.LockNotAcquired => kind switch
            {
                HoldingKind.Semaphore => "So many permits of the semaphore are not free, or others wait for them.",
                HoldingKind.Election => "Another session leads.",
                HoldingKind.Lease => "Somebody else has the lease.",
                _ => isShared ? "Others hold the reader-writer lock, or wait for it." : "Another session holds the lock.",
            },
            ErrorCode.LockNotHeld => isElection
                ? "This session does not lead, or not with this token."
                : $"This session does not hold the {noun}, or not with this token.",
            ErrorCode.LockAlreadyHeld => isElection ? "This session leads already." : $"This session holds the {noun} already.",
            ErrorCode.LockNotFound => kind switch
            {
                HoldingKind.Election => "Nobody leads, and nobody wants to.",
                HoldingKind.Lease => "Nobody has the lease.",
                _ => $"Nobody holds the {noun} or waits for it.",
            },
            ErrorCode.TooManyWaiters => $"Too many requests wait for the {noun} already.",
            _ => ErrorText.Of(code),
        };
    }

    /// <summary>Why <paramref name="command"/> was refused.</summary>
    public static string Of(ErrorCode code, Command command) => command.OperationCase switch
    {
        Command.OperationOneofCase.AcquireLock when command.AcquireLock.Also.Count > 0 && code == ErrorCode.LockNotAcquired =>
            "Others hold one of the resources, or wait for it.",
        Command.OperationOneofCase.AcquireLock =>
            Of(code, command.AcquireLock.Kind, command.AcquireLock.Shared || command.AcquireLock.Upgrade),
        Command.OperationOneofCase.ReleaseLock => Of(code, command.ReleaseLock.Kind),
        Command.OperationOneofCase.DowngradeLock => Of(code, HoldingKind.Lock, isShared: true),
        Command.OperationOneofCase.ForceRelease => Of(code, command.ForceRelease.Kind),
        Command.OperationOneofCase.RequestRelease => Of(code, command.RequestRelease.Kind),
        Command.OperationOneofCase.SetSemaphoreLimit => Of(code, HoldingKind.Semaphore),
        Command.OperationOneofCase.AcquireLease => Of(code, HoldingKind.Lease),
        Command.OperationOneofCase.Proclaim or Command.OperationOneofCase.HandOver => Of(code, HoldingKind.Election),
        _ => ErrorText.Of(code),
    };

    private static string NounOf(HoldingKind kind, bool isShared) => kind switch
    {
        HoldingKind.Semaphore => "semaphore",
        HoldingKind.Election => "election",
        HoldingKind.Lease => "lease",
        _ => isShared ? "reader-writer lock" : "lock",
    };
}
