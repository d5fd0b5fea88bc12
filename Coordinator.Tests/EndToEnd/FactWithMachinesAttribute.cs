namespace Coordinator.Tests.EndToEnd;

/// <summary>An xUnit fact that is skipped unless the failure matrix can create its machines and network.</summary>
public sealed class FactWithMachinesAttribute : FactAttribute
{
    private static readonly Lazy<string?> Problem = new(() => FactWithContainersAttribute.Try("""
        PATH=$PATH:/usr/sbin:/sbin
        mount -n -t sysfs sysfs /sys
        ip link add bridge0 type bridge
        ip link add type veth
        nft add table ip failures
        """, Environment.IsPrivilegedProcess ? [] : ["--map-root-user"]));

    public FactWithMachinesAttribute() => Skip = Problem.Value;
}
