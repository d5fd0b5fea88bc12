using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// Provides the values of <see cref="HoldingKind"/> as constants, so that you do not have to import the
/// <c>Coordinator.Contracts</c> namespace.
/// </summary>
public static class HoldingKinds
{
    /// <summary>An exclusive lock or a reader-writer lock.</summary>
    public const HoldingKind Lock = HoldingKind.Lock;
    /// <summary>A semaphore.</summary>
    public const HoldingKind Semaphore = HoldingKind.Semaphore;
    /// <summary>A leader election.</summary>
    public const HoldingKind Election = HoldingKind.Election;
    /// <summary>A lease.</summary>
    public const HoldingKind Lease = HoldingKind.Lease;
}
