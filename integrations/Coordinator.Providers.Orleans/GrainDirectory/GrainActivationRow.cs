using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.GrainDirectory;

/// <summary>The stored location of a grain's activation.</summary>
internal sealed record GrainActivationRow(string Silo, string Activation, long MembershipVersion)
{
    public static GrainActivationRow Of(GrainAddress address) => new(
        address.SiloAddress!.ToParsableString(), address.ActivationId.ToParsableString(), address.MembershipVersion.Value);

    public GrainAddress ToAddress(GrainId grain) => new()
    {
        GrainId = grain,
        ActivationId = ActivationId.FromParsableString(Activation),
        SiloAddress = SiloAddress.FromParsableString(Silo),
        MembershipVersion = new MembershipVersion(MembershipVersion),
    };
}
