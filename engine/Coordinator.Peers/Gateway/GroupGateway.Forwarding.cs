using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// Forwards a request to the leader's silo if that is another one. Invariants: a request that may have reached one silo is
/// never sent to a second one (rule 15); a request that another silo has forwarded is not forwarded again.
/// </summary>
public partial class GroupGateway
{
    private readonly OtherSilos? _others;
    private readonly RequestForwarder? _forwarder;

    /// <summary>Why no peer runs in this silo; null: one does, or that is nothing special.</summary>
    internal string? Notice { get; set; }

    /// <summary>Why this silo cannot rely on what it knows, whatever its peers say; null: it can.</summary>
    internal Func<string?> Doubt { get; set; } = () => null;

    /// <summary>Serves what another silo has forwarded.</summary>
    internal async Task<ForwardedAnswer> AnswerForwardedAsync(ForwardedRequest request, CancellationToken abandoned)
    {
        RequestOrigin origin = new(_time.GetTimestamp(), IsForwarded: true);
        var answer = new ForwardedAnswer { Last = true };
        switch (request.RequestCase)
        {
            case ForwardedRequest.RequestOneofCase.Command:
                answer.Command = await ExecuteAsync(request.Command, origin, abandoned);
                break;
            case ForwardedRequest.RequestOneofCase.Query:
                answer.Query = await QueryAsync(request.Query, origin, abandoned);
                break;
            case ForwardedRequest.RequestOneofCase.KeepAlive:
                answer.KeepAlive = await KeepAliveAsync(request.KeepAlive, origin, abandoned);
                break;
            case ForwardedRequest.RequestOneofCase.Watch:
                answer.WatchPage = await NextPageHereAsync(request.Watch, abandoned);
                break;
            case ForwardedRequest.RequestOneofCase.Cluster:
                answer.Cluster = await AdministerAsync(request.Cluster, origin, abandoned);
                break;
            default:
                answer.Failure = new Failure
                {
                    Code = ErrorCode.InvalidRequest,
                    Message = $"A request {request.RequestCase} is not forwarded.",
                };
                break;
        }
        return answer;
    }

    private async Task<CommandAnswer> ForwardCommandAsync(string silo, Command command, CancellationToken abandoned)
    {
        ForwardedAnswer answer = await _forwarder!.AskAsync(silo, new ForwardedRequest { Command = command }, abandoned);
        CommandAnswer told = answer.Command ?? new CommandAnswer
        {
            Position = NowhereYet(),
            Result = new CommandResult { Error = CodeOf(answer) },
            Message = answer.Failure?.Message ?? "",
        };
        told.LeaderHint = _others!.UrlOf(silo);
        // That silo stops and has proposed nothing: this one asks the next leader.
        if (told.Result.Error == ErrorCode.Stopping)
            told.Result.Error = ErrorCode.NotLeader;
        // This silo has found the command valid: an earlier program does not know it.
        if (FeatureLevels.Required(command) > FeatureLevels.First && told.Result.Error == ErrorCode.InvalidRequest)
        {
            told.Result.Error = ErrorCode.MemberNotUpgraded;
            told.Message = ErrorText.Of(ErrorCode.MemberNotUpgraded);
        }
        return told;
    }

    private async Task<QueryAnswer> ForwardQueryAsync(string silo, Query query, CancellationToken abandoned)
    {
        ForwardedAnswer answer = await _forwarder!.AskAsync(silo, new ForwardedRequest { Query = query }, abandoned);
        QueryAnswer told = answer.Query ?? new QueryAnswer
        {
            Position = NowhereYet(),
            Error = CodeOf(answer),
            Message = answer.Failure?.Message ?? "",
        };
        // A read that was lost has changed nothing: it is asked again.
        told.Error = OrAskAgain(told.Error);
        told.LeaderHint = _others!.UrlOf(silo);
        return told;
    }

    private async Task<KeepAliveAnswer> ForwardKeepAliveAsync(string silo, SessionKeepAlive keepAlive, CancellationToken abandoned)
    {
        ForwardedAnswer answer = await _forwarder!.AskAsync(silo, new ForwardedRequest { KeepAlive = keepAlive }, abandoned);
        KeepAliveAnswer told =
            answer.KeepAlive ?? new KeepAliveAnswer { SessionId = keepAlive.SessionId, Error = CodeOf(answer) };
        // Said twice it means the same: one that was lost is said again.
        told.Error = OrAskAgain(told.Error);
        return told;
    }

    /// <summary>One page. Null: this silo stops.</summary>
    private async Task<WatchPage?> ForwardWatchAsync(string silo, Watch watch, CancellationToken abandoned)
    {
        if (watch.Config is { HasAfterKey: false })
        {
            watch = watch.Clone();
            watch.Config.AfterKey = "";
        }
        // The answer may take long: the other silo waits until something has changed.
        using var either = CancellationTokenSource.CreateLinkedTokenSource(abandoned, _stopping.Token);
        try
        {
            ForwardedAnswer answer = await _forwarder!.AskAsync(silo, new ForwardedRequest { Watch = watch }, either.Token);
            // A page that was lost has moved nothing: the same is asked for again.
            return answer.WatchPage ?? new WatchPage
            {
                Position = NowhereYet(),
                Error = OrAskAgain(CodeOf(answer)),
                Message = answer.Failure?.Message ?? "",
            };
        }
        catch (OperationCanceledException) when (!abandoned.IsCancellationRequested)
        {
            return null;
        }
    }

    private async Task<ClusterAnswer> ForwardClusterRequestAsync(string silo, ClusterRequest cluster, CancellationToken abandoned)
    {
        ForwardedAnswer answer = await _others!.AskAsync(silo, new ForwardedRequest { Cluster = cluster }, abandoned);
        ClusterAnswer told =
            answer.Cluster ?? new ClusterAnswer { Error = CodeOf(answer), Message = answer.Failure?.Message ?? "" };
        // An earlier program does not know the request.
        return cluster.ConfirmUpgrade is not null && told.Error == ErrorCode.InvalidRequest
            ? new ClusterAnswer
            {
                Error = ErrorCode.MemberNotUpgraded,
                Message = "The leader's silo runs an earlier program: upgrade it first.",
            }
            : told;
    }

    private static ErrorCode OrAskAgain(ErrorCode code) =>
        code is ErrorCode.OutcomeUnknown or ErrorCode.Stopping ? ErrorCode.NotLeader : code;

    /// <summary>A link that was not there has done nothing: another leader may be asked.</summary>
    private static ErrorCode CodeOf(ForwardedAnswer answer) => answer.Failure?.Code switch
    {
        null => ErrorCode.OutcomeUnknown,
        ErrorCode.NoQuorum => ErrorCode.NotLeader,
        ErrorCode code => code,
    };
}
