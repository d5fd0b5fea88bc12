using System.Runtime.CompilerServices;
using Coordinator.Server.Orleans;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans;

namespace Coordinator.Tests.Orleans;

public sealed class ConnectionGrainTests
{
    [Fact]
    public async Task A_deactivated_connection_grain_disposes_its_linked_cancellation_token_source()
    {
        using SiloStoppingSignal silo = new();
        ConnectionGrain grain = new([], new(), Options.Create(new HttpInterfaceOptions()), silo, null!, NullLoggerFactory.Instance);
        CancellationTokenSource linked = StoppingOf(grain);

        await grain.OnDeactivateAsync(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, ""), CancellationToken.None);

        Assert.Throws<ObjectDisposedException>(() => linked.Token);
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_stopping")]
    private static extern ref CancellationTokenSource StoppingOf(ConnectionGrain grain);
}
