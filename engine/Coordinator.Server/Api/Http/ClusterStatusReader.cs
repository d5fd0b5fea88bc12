using System.Text.Json;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;

namespace Coordinator.Server.Http;

/// <summary>Collects the cluster's status, for /v1/status and for callers without HTTP.</summary>
internal sealed class ClusterStatusReader(IReadOnlyList<GroupGateway> gateways, EffectiveSecretOptions options)
{
    private readonly UnencryptedSecretCounter _secrets = new(gateways, options);

    /// <param name="groups">The status of each gateway.</param>
    /// <param name="warnings">This silo's warnings.</param>
    public async Task<StatusJson> ReadAsync(GroupStatus[] groups, IReadOnlyList<SiloWarning>? warnings, Identity reader)
    {
        bool isReady = gateways.All(group => group.IsReady);
        if (await _secrets.FindWarningAsync(groups, reader) is { } unencrypted)
            warnings = [.. warnings ?? [], unencrypted];
        if (await gateways[0].ListInstancesAsync() is { } instances)
            groups = [groups[0] with { Silos = instances }, .. groups[1..]];
        return StatusJson.Of(groups, isReady, warnings);
    }

    /// <summary>Responds to <see cref="DescribeGroup.StatusOnly"/>.</summary>
    public async Task<ClusterAnswer> DescribeAsync(Identity reader) => new()
    {
        StatusJson = JsonSerializer.Serialize(
            await ReadAsync([.. gateways.Select(group => group.GetStatus())], null, reader), ResponseJsonContext.Default.StatusJson),
    };
}
