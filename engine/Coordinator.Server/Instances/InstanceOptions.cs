using System.Net;
using Npgsql;

namespace Coordinator.InApplication;

/// <summary>How an instance of an application takes part in the cluster that the application's instances make.</summary>
public sealed class InstanceOptions
{
    /// <summary>The PostgreSQL database, from 14 on. The same for all instances. Its user may make schemas in it, or they are there.</summary>
    public string ConnectionString { get; set; } = "";

    /// <summary>Where <see cref="ConnectionString"/> comes from, which may have another password later; null: it doesn't change.</summary>
    internal Func<string?>? ReadAgain { get; set; }

    /// <summary>
    /// The application's own, in the place of <see cref="ConnectionString"/>: connections are made as its are, with passwords that are renewed
    /// and its certificates. They are beside those of its pool, and no part of them.
    /// </summary>
    public NpgsqlDataSource? DataSource { get; set; }

    /// <summary>
    /// Where the other instances reach this one, which may be a router's address; null: at the address from which it reaches the database.
    /// </summary>
    public IPAddress? Address { get; set; }

    /// <summary>The port for the other instances; 0: any free one, the same again at the next start.</summary>
    public int Port { get; set; }

    /// <summary>How the instances talk to each other; the same for all of them.</summary>
    public InstanceConnections Connections { get; set; }

    /// <summary>
    /// Where this machine remembers how far the database had come, so that one which was restored from an old copy is noticed. Null: a
    /// folder of the user's, or a temporary one where there is none.
    /// </summary>
    public string? DataFolder { get; set; }

    /// <summary>
    /// Takes the database as it is, though it was emptied or put back: for one start of all instances. It is <c>Coordinator:TrustStorage</c>
    /// in the configuration too.
    /// </summary>
    public bool TrustStorage { get; set; }
}

/// <summary>How the instances of an application talk to each other. All do it in the same way: who starts last decides.</summary>
public enum InstanceConnections
{
    /// <summary>Each calls the others by TCP.</summary>
    Direct,

    /// <summary>Each connects to the database and nowhere else.</summary>
    ThroughDatabase,
}
