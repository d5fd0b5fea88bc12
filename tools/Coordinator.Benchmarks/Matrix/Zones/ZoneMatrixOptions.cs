namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>The command line of <c>matrix zones</c>.</summary>
internal sealed record ZoneMatrixOptions(string[] Deployments, string Scenario)
{
    public const string Word = "zones";

    public const string Usage = """
        matrix zones DEPLOYMENT[,DEPLOYMENT]... SCENARIO [OPTION VALUE]...

        Deployments, or all: direct, through-database, orleans-shared, own-silos

        Scenarios:
          generated            Seeded cuts, pauses, kills and starts around a failover to a synchronous or asynchronous standby
          outage               An instance takes over and grants during a cut, and the failover then loses those grants
          disk-outage          The same, but the standby starts by crash recovery and keeps its timeline
          lossless             A failover to a synchronous standby while all instances run

        Options:
          --runs N             Number of runs for each deployment, each with the next seed (default: 1)
          --seed N             Seed of the first run (default: random)
          --limit SECONDS      Time to start, and to resume service in addition to a grace period (default: 90)
          --binaries FOLDER    Build that contains Coordinator.Silo.dll, for orleans-shared (default: this build)
          --logs FOLDER        Folder for the logs (default: a new folder in artifacts/matrix)

        Exit codes: 0 passed, 1 no recovery or a process exited, 2 invalid arguments, 3 safety violation,
        4 a lossless failover cost a lock.
        """;

    private static readonly Dictionary<string, ZoneDeployment> DeploymentsByName = new()
    {
        ["direct"] = ZoneDeployment.Direct,
        ["through-database"] = ZoneDeployment.ThroughDatabase,
        ["orleans-shared"] = ZoneDeployment.OrleansShared,
        ["own-silos"] = ZoneDeployment.OwnSilos,
    };

    public int Runs { get; private init; } = 1;

    public int Seed { get; private init; } = Random.Shared.Next(1_000_000);

    public TimeSpan Limit { get; private init; } = TimeSpan.FromSeconds(90);

    public string Binaries { get; private init; } = AppContext.BaseDirectory;

    public string Logs { get; private init; } = Path.GetFullPath($"artifacts/matrix/{DateTime.UtcNow:yyyyMMdd-HHmmss-fff}");

    /// <param name="args">The arguments after <see cref="Word"/>.</param>
    /// <exception cref="FormatException">An argument is invalid.</exception>
    public static ZoneMatrixOptions Parse(string[] args)
    {
        if (args is not [string deployments, "generated" or "outage" or "disk-outage" or "lossless", .. string[] rest])
            throw new FormatException("Name the deployments and one of the scenarios.");

        ZoneMatrixOptions options = new(deployments == "all" ? [.. DeploymentsByName.Keys] : deployments.Split(','), args[1]);
        if (options.Deployments.Except(DeploymentsByName.Keys).FirstOrDefault() is { } unknown)
            throw new FormatException($"Unknown deployment '{unknown}'.");

        foreach (string[] option in rest.Chunk(2))
        {
            options = option switch
            {
                ["--runs", _] => options with { Runs = FailureMatrixOptions.Number(option, 1) },
                ["--seed", _] => options with { Seed = FailureMatrixOptions.Number(option, int.MinValue) },
                ["--limit", _] => options with { Limit = TimeSpan.FromSeconds(FailureMatrixOptions.Number(option, 1)) },
                ["--binaries", var folder] => options with { Binaries = FailureMatrixOptions.Build(folder) },
                ["--logs", var folder] => options with { Logs = Path.GetFullPath(folder) },
                _ => throw new FormatException($"The option '{option[0]}' is unknown or has no value."),
            };
        }
        return options;
    }

    public IZoneScenario CreateScenario(string deployment, int seed) => Scenario switch
    {
        "outage" => new ZoneOutageScenario(DeploymentsByName[deployment], ZoneFaultKind.Promote),
        "disk-outage" => new ZoneOutageScenario(DeploymentsByName[deployment], ZoneFaultKind.StartCopy),
        "lossless" => new LosslessFailoverScenario(DeploymentsByName[deployment]),
        _ => new GeneratedZoneScenario(DeploymentsByName[deployment], seed),
    };
}
