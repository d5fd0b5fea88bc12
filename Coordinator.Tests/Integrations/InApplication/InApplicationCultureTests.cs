using System.Globalization;
using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Imitates a right-to-left culture without ICU. <c>scripts/packages</c> runs applications in real ones.
/// </summary>
[Trait("Category", "Slow")]
public sealed class InApplicationCultureTests(PostgresServer server) : InApplicationTest(server)
{
    [Fact]
    public async Task A_lock_is_granted_if_the_negative_sign_includes_a_direction_mark()
    {
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        (culture.NumberFormat.NegativeSign, culture.NumberFormat.NumberDecimalSeparator) = ("\u200E-", "\u066B");
        CultureInfo.CurrentCulture = culture;
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<InstanceOptions>(options => options.Connections = InstanceConnections.ThroughDatabase);

        await using LockHandle held = await Of(await StartAsync(builder)).Locks.AcquireAsync("orders/1", WaitTimeout);

        Assert.False(held.LostToken.IsCancellationRequested);
        Assert.Same(culture, CultureInfo.CurrentCulture);
    }
}
