namespace Coordinator.Peers.Startup;

/// <summary>The exit codes of the process. The values are stable, because scripts depend on them.</summary>
internal enum ExitCode
{
    Stopped = 0,
    Failed = 1,
    BadOptions = 2,
    AddressUnavailable = 3,
    DataFolderInUse = 4,
    NoPostgres = 5,
    GroupNotStarted = 6,

    /// <summary>Another live process in the cluster has this silo's ID.</summary>
    SiloIdTaken = 7,

    /// <summary>A snapshot file is corrupt or cannot be restored with the given options.</summary>
    BadSnapshot = 8,

    /// <summary>The Orleans cluster declared this silo dead. The server rejoins and does not exit.</summary>
    DeclaredDead = 9,

    /// <summary>
    /// The process was stopped by a second Ctrl-C or because shutdown took too long. The value is 128 + SIGINT, as in
    /// shells.
    /// </summary>
    Forced = 130,
}
