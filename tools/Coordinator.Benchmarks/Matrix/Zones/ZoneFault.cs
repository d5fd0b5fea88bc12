namespace Coordinator.Benchmarks.Matrix.Zones;

internal enum ZoneFaultKind
{
    /// <summary>The links between each of the machines and each of the others drop all packets.</summary>
    Cut,

    /// <summary>An earlier cut of the same machines ends.</summary>
    Reconnect,
    Start,
    Pause,
    Resume,
    Kill,
    Stop,

    /// <summary>The primary database performs a fast shutdown.</summary>
    StopDatabase,

    /// <summary>The primary database starts again with all of its data.</summary>
    RestartDatabase,

    /// <summary>The primary database is killed, which closes its connections.</summary>
    KillDatabase,

    /// <summary>The machine of the primary database loses power, which leaves its connections open.</summary>
    PowerOffDatabase,
    Promote,

    /// <summary>The standby starts by crash recovery and keeps its timeline, as a replicated disk does.</summary>
    StartCopy,
}

/// <summary>One change to the machines of a <see cref="ZoneCluster"/>.</summary>
/// <param name="Machines">The letter of an instance's machine, or the letters of one side of a cut.</param>
/// <param name="Others">The letters of the other side of a cut.</param>
internal sealed record ZoneFault(ZoneFaultKind Kind, string Machines = "", string Others = "")
{
    public bool StopsDatabase => Kind is ZoneFaultKind.KillDatabase or ZoneFaultKind.PowerOffDatabase;

    public bool StartsDatabase => Kind is ZoneFaultKind.Promote or ZoneFaultKind.StartCopy;

    public bool Separates(char one, char other) => (Machines.Contains(one) && Others.Contains(other)) || (Machines.Contains(other) && Others.Contains(one));

    public override string ToString() => $"{Kind} {Machines}{(Others.Length > 0 ? "|" : "")}{Others}".TrimEnd();
}

/// <summary>A fault that took effect between two times of the run.</summary>
internal sealed record AppliedZoneFault(ZoneFault Fault, double From, double To)
{
    public override string ToString() => $"{From:F1} s {Fault}";
}
