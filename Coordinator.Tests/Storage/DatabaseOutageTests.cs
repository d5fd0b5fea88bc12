using Coordinator.Peers.Storage;
using Coordinator.Tests.Client;
using Npgsql;

namespace Coordinator.Tests.Storage;

public sealed class DatabaseOutageTests
{
    [Fact]
    public void An_outage_is_logged_once_when_it_starts_and_once_when_it_ends()
    {
        using RecordedLog log = new();
        DatabaseOutage outage = new("Host=db2;Port=5433;Database=shop;Password=secret", TimeProvider.System);
        Assert.False(outage.Report(log, new PostgresException("disk full", "ERROR", "ERROR", PostgresErrorCodes.DiskFull)));
        Assert.True(outage.Report(log, new NpgsqlException("Connection lost")));
        Assert.True(outage.Report(log, new TimeoutException("No response.")));
        Assert.Equal("Database db2:5433/shop is unavailable: No response.", outage.Description);
        outage.End(log);
        outage.End(log);
        Assert.Null(outage.Description);
        Assert.Equal([2011, 2025], log.Lines.Select(line => line.Id));
    }
}
