using static Coordinator.Contracts.ErrorCode;
using static Coordinator.Server.Http.ApiBody;
using static Coordinator.Server.Http.ApiField;
using static Coordinator.Server.Http.CommonFields;

namespace Coordinator.Server.Http;

/// <summary>Describes the routes under /v1/partitions.</summary>
internal static class PartitionOperations
{
    public static readonly ApiOperation List = new("listPartitionedServices", "Lists partitioned services.", Json<PartitionedServicePageJson>(), Listing);

    public static readonly ApiOperation Get = new(
        "getPartitionedService", "Returns a partitioned service and its partitions.", Json<PartitionedServiceJson>(["partitions", "more"]),
        [After, Limit, Flag("unowned", "Selects partitions without an owner."), Flag("failing", "Selects partitions that keep failing."), .. Read],
        KeyNotFound);
}
