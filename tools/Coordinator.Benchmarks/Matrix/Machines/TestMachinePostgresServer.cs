using Npgsql;

namespace Coordinator.Benchmarks.Matrix.Machines;

/// <summary>The PostgreSQL server of a test machine.</summary>
internal static class TestMachinePostgresServer
{
    public const int Port = 5432;

    // PostgreSQL does not run as root. A user namespace that maps a single user can only give that user another id.
    private static readonly string[] AsNobody = File.ReadAllText("/proc/self/uid_map").TrimEnd().EndsWith(" 1", StringComparison.Ordinal)
        ? ["unshare", "--map-user=65534", "--map-group=65534"]
        : ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

    public static string ConnectionString(TestMachine machine) => ConnectionString(machine.Address);

    public static string ConnectionString(string host) => $"Host={host};Username=coordinator;Database=postgres";

    /// <summary>Returns the command that runs the server, after initializing an empty disk.</summary>
    /// <param name="primary">The machine to copy and follow, or null if the server is no standby.</param>
    public static string[] Command(TestMachine machine, string programs, TestMachine? primary) => [.. AsNobody, "sh", "-ec", $"""
        export PGDATA={machine.Disk}/postgres
        if [ -n "{primary?.Address}" ]; then
          rm -rf $PGDATA
          "$0/pg_basebackup" -h {primary?.Address} -U coordinator -D $PGDATA --write-recovery-conf --checkpoint fast --no-sync
        elif [ ! -d $PGDATA ]; then
          "$0/initdb" --no-sync --no-locale --encoding UTF8 --auth trust --username coordinator >/dev/null
          echo 'host all,replication all samenet trust' >>$PGDATA/pg_hba.conf
        fi
        rm -f $PGDATA/postmaster.pid
        exec "$0/postgres" -h {machine.Address} -p {Port} -k '' -c max_wal_size=96MB -c wal_receiver_status_interval=1 -c log_line_prefix='%r '
        """, programs];

    /// <summary>Returns the client port of the connection on which a machine last wrote a Raft log, if any.</summary>
    public static async Task<int?> FindWriterPortAsync(TestMachine database, TestMachine writer)
    {
        await using NpgsqlConnection connection = new($"{ConnectionString(database)};Pooling=false;GSS Encryption Mode=Disable");
        await connection.OpenAsync();
        await using NpgsqlCommand find = new(
            "SELECT client_port FROM pg_stat_activity WHERE host(client_addr) = $1 AND query LIKE '%/* write */%' ORDER BY query_start DESC LIMIT 1",
            connection);
        find.Parameters.AddWithValue(writer.Address);
        return await find.ExecuteScalarAsync() as int?;
    }
}
