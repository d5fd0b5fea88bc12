using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Releases;

/// <summary>
/// Defines the seeds and clients that exercise settings rollouts. These seeds have their own range, so the behavior of
/// all other seeds is unaffected.
/// </summary>
internal static class ReleaseWorkload
{
    /// <summary>The first rollout seed, which is above all date-based seeds.</summary>
    public const ulong FirstSeed = 1_000_000_000;

    /// <summary>
    /// The prefixes that are rolled out. One contains the other, so two rollouts can share a setting.
    /// </summary>
    public static readonly string[] Prefixes = [KeyFamilies.Settings, KeyFamilies.Settings + "db/"];

    public static readonly string[] Keys = [.. Prefixes.SelectMany(prefix => new[] { prefix + "a", prefix + "b", prefix + "c" })];

    public static readonly string[] Labels = ["canary", "eu"];

    /// <summary>The prefix that instances watch for rollouts.</summary>
    public static readonly string Folder = ReleaseNames.FolderOfGroup(0, 1) + KeyFamilies.Settings;

    private const int UsualClients = 2;
    private const int Releasers = 2;
    private const int Instances = 4;

    /// <summary>
    /// Adapts a scenario for rollouts. It keeps the cluster and faults, replaces the clients, and removes the
    /// restrictions that would block them.
    /// </summary>
    public static Scenario Of(Scenario drawn) => drawn with
    {
        Clients = UsualClients + Releasers + Instances,
        ClientPauseUs = 400_000,
        Guests = 0,
        HasJobs = false,
        State = drawn.State with { SessionsMax = StateSettings.Default.SessionsMax },
    };

    /// <summary>Creates a rollout client.</summary>
    /// <returns>The client, or <see langword="null"/> if this number belongs to an ordinary client.</returns>
    public static SimulatedClient? MakeClient(World world, int number, NodeClock clock, Prng random) => number switch
    {
        < UsualClients => null,
        < UsualClients + Releasers => new Releaser(world, number, clock, random.Fork()),
        _ => new SettingsInstance(world, number, clock, random.Fork()),
    };
}
