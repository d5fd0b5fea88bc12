using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;
using Microsoft.Extensions.Options;

namespace Coordinator.Server.Orleans;

/// <inheritdoc cref="IGrainGateway"/>
internal sealed class GatewayForGrainCallers(
    IReadOnlyList<GroupGateway> groups, IOptions<HttpInterfaceOptions> options, SiloStoppingSignal ending, ILoggerFactory logs)
    : IGrainGateway
{
    private readonly ValidatingGateway _gateway = new(groups, options.Value, logs.CreateLogger("Coordinator.Silo.Orleans"));

    public int Groups => _gateway.Groups;

    public CancellationToken Stopping => ending.Token;

    public string? NoticeOf(int group) => groups[group].GetStatus().Notice;

    public Task<CommandAnswer> ExecuteAsync(int group, Command command, CancellationToken cancellationToken) =>
        _gateway.ExecuteAsync(group, command, Caller.Orleans, cancellationToken);

    public Task<QueryAnswer> QueryAsync(int group, Query query, CancellationToken cancellationToken) =>
        _gateway.QueryAsync(group, query, Caller.Orleans, cancellationToken);

    public Task<KeepAliveAnswer> KeepAliveAsync(int group, long sessionId, CancellationToken cancellationToken) =>
        _gateway.KeepAliveAsync(group, sessionId, Caller.Orleans, cancellationToken);

    public IAsyncEnumerable<WatchPage> WatchAsync(Watch watch, CancellationToken cancellationToken) =>
        _gateway.WatchAsync(requestedGroup: null, watch, Caller.Orleans, cancellationToken);
}
