using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Releases;

/// <summary>The seeds in which settings are released, and who takes part there. They are a range of their own, so that all others mean what they did.</summary>
internal static class ReleaseWorkload
{
    /// <summary>Beyond the seeds of any day.</summary>
    public const ulong FirstSeed = 1_000_000_000;

    /// <summary>One is a part of the other, so that two releases may have a setting in common.</summary>
    public static readonly string[] Prefixes = [KeyFamilies.Settings, KeyFamilies.Settings + "db/"];

    public static readonly string[] Keys = [.. Prefixes.SelectMany(prefix => new[] { prefix + "a", prefix + "b", prefix + "c" })];

    public static readonly string[] Labels = ["canary", "eu"];

    /// <summary>What instances follow for releases.</summary>
    public static readonly string Folder = ReleaseNames.FolderOfGroup(0, 1) + KeyFamilies.Settings;

    private const int UsualClients = 2;
    private const int Releasers = 2;
    private const int Instances = 4;

    /// <summary>The same cluster and faults with other clients, and nothing that would keep these out.</summary>
    public static Scenario Of(Scenario drawn) => drawn with
    {
        Clients = UsualClients + Releasers + Instances,
        ClientPauseUs = 400_000,
        Guests = 0,
        HasJobs = false,
        State = drawn.State with { SessionsMax = StateSettings.Default.SessionsMax },
    };

    /// <returns>Null: it is one of the usual ones.</returns>
    public static SimulatedClient? MakeClient(World world, int number, NodeClock clock, Prng random) => number switch
    {
        < UsualClients => null,
        < UsualClients + Releasers => new Releaser(world, number, clock, random.Fork()),
        _ => new SettingsInstance(world, number, clock, random.Fork()),
    };
}
