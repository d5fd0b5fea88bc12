using Coordinator.Providers.Orleans.Keys;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Clustering;

/// <summary>
/// The stored membership entry of a silo. Later heartbeats do not update this row and are stored under a separate key.
/// </summary>
internal sealed record MembershipEntryRow
{
    public required string Silo { get; init; }

    public string? Name { get; init; }

    public string? Host { get; init; }

    public string? Role { get; init; }

    public SiloStatus Status { get; init; }

    public int GatewayPort { get; init; }

    public int UpdateZone { get; init; }

    public int FaultZone { get; init; }

    public DateTime Started { get; init; }

    public DateTime Alive { get; init; }

    public IReadOnlyList<SuspectVote>? Suspicions { get; init; }

    public static MembershipEntryRow Of(MembershipEntry entry) => new()
    {
        Silo = entry.SiloAddress.ToParsableString(),
        Name = entry.SiloName,
        Host = entry.HostName,
        Role = entry.RoleName,
        Status = entry.Status,
        GatewayPort = entry.ProxyPort,
        UpdateZone = entry.UpdateZone,
        FaultZone = entry.FaultZone,
        Started = ProviderRowJsonContext.Utc(entry.StartTime),
        Alive = ProviderRowJsonContext.Utc(entry.IAmAliveTime),
        Suspicions = entry.SuspectTimes?.ConvertAll(one => new SuspectVote(one.Item1.ToParsableString(), ProviderRowJsonContext.Utc(one.Item2))),
    };

    public MembershipEntry ToEntry(DateTime lastSign) => new()
    {
        SiloAddress = SiloAddress.FromParsableString(Silo),
        SiloName = Name!,
        HostName = Host!,
        RoleName = Role,
        Status = Status,
        ProxyPort = GatewayPort,
        UpdateZone = UpdateZone,
        FaultZone = FaultZone,
        StartTime = Started,
        IAmAliveTime = lastSign > Alive ? lastSign : Alive,
        SuspectTimes = Suspicions?.Select(one => Tuple.Create(SiloAddress.FromParsableString(one.By), one.At)).ToList(),
    };
}

/// <summary>One silo's vote that another silo is dead.</summary>
internal sealed record SuspectVote(string By, DateTime At);
