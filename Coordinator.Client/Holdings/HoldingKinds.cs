using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>The values of <see cref="HoldingKind"/>, as <see cref="ErrorCodes"/> has those of its type.</summary>
public static class HoldingKinds
{
    public const HoldingKind Lock = HoldingKind.Lock;
    public const HoldingKind Semaphore = HoldingKind.Semaphore;
    public const HoldingKind Election = HoldingKind.Election;
    public const HoldingKind Lease = HoldingKind.Lease;
}
