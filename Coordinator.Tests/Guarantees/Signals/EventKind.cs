namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>How serious an event is, which determines what Coordinator is allowed to log during it.</summary>
internal enum EventKind
{
    /// <summary>Normal operation, such as a first start or a clean stop. It causes no warning.</summary>
    Planned,

    /// <summary>A failure from which the cluster recovers automatically. It causes nothing critical.</summary>
    HealsItself,

    /// <summary>A failure that a person must examine. It causes a critical entry.</summary>
    NeedsOperator,
}
