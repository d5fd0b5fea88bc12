using Coordinator.Simulation.Clients;

namespace Coordinator.Simulation.Faults;

internal sealed partial class SingleFaultInjector
{
    private const long WallClockStepMaxUs = 20_000_000;

    private bool TryClients(FaultKind kind)
    {
        if (kind == FaultKind.ClientVanishes)
        {
            random.Pick(world.Clients).Kill();
            return true;
        }
        // The other client faults need a client that uses the client library, because only the library reads the wall
        // clock and uses connections.
        if (world.Clients.OfType<SimulatedLibraryApplication>().ToArray() is not { Length: > 0 } clients)
            return false;
        SimulatedLibraryApplication client = random.Pick(clients);
        return kind switch
        {
            FaultKind.LateWrite => client.TryGiveUpDelayedWrite(random),
            FaultKind.LateDowngrade => client.TryCancelDelayedDowngrade(random),
            FaultKind.ClientSuspended => TrySuspend(client),
            _ => TrySetWallClock(client),
        };
    }

    private bool TrySuspend(SimulatedLibraryApplication client)
    {
        if (!client.TrySleep())
            return false;
        Events.After(Duration(), client.Wake);
        return true;
    }

    private bool TrySetWallClock(SimulatedLibraryApplication client)
    {
        long stepUs = random.Between(1_000, WallClockStepMaxUs);
        // Never set back the wall clock of a machine that sleeps. Neither of its clocks would then show the sleep, and
        // no safety rule covers that case.
        client.StepWallClock(client.Sleeps || random.Chance(0.3) ? stepUs : -stepUs);
        return true;
    }
}
