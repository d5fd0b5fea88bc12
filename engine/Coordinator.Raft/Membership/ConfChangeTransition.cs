namespace Coordinator.Raft;

/// <summary>Specifies how a set of membership changes takes effect. The numeric values match etcd's.</summary>
public enum ConfChangeTransition : byte
{
    /// <summary>
    /// A single change takes effect directly, without a joint configuration. A set of several changes is handled as
    /// with <see cref="JointImplicit"/>.
    /// </summary>
    Auto = 0,

    /// <summary>Uses a joint configuration that the leader leaves automatically.</summary>
    JointImplicit = 1,

    /// <summary>Uses a joint configuration that the application leaves by proposing an empty change.</summary>
    JointExplicit = 2,
}
