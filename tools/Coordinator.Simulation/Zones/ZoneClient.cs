using Coordinator.Contracts;
using Coordinator.Simulation.Engine;
using Google.Protobuf;

namespace Coordinator.Simulation.Zones;

/// <summary>Sends the requests of one caller through its host, and repeats those that can be deduplicated.</summary>
internal sealed class ZoneClient(ZoneHost host, Prng random)
{
    private const long TimeoutUs = 2_000_000;
    private const long RetryDelayUs = 200_000;

    private long _lastRequest;

    public ByteString CreateNonce() => ByteString.CopyFrom(random.Bytes(16));

    /// <summary>Repeats a command of a session until the group has decided it.</summary>
    public Task<CommandResult> ExecuteInSessionAsync(long sessionId, Command command)
    {
        _lastRequest++;
        (command.SessionId, command.RequestId, command.AnsweredBelow) = (sessionId, _lastRequest, _lastRequest);
        return ExecuteAsync(command);
    }

    /// <summary>Repeats a command until the group has decided it.</summary>
    public async Task<CommandResult> ExecuteAsync(Command command)
    {
        while (true)
        {
            if (await TryExecuteAsync(command) is { } result)
                return result;
            await host.Process.DelayAsync(RetryDelayUs);
        }
    }

    /// <returns>The result, or null if the command was not executed or its outcome is unknown.</returns>
    public async Task<CommandResult?> TryExecuteAsync(Command command)
    {
        CommandResult? result = (await SendAsync(new ClientFrame { Command = command }))?.Command.Result;
        return result is null || IsUndecided(result.Error) ? null : result;
    }

    /// <returns>The result, or null if the outcome is unknown.</returns>
    public async Task<ErrorCode?> KeepAliveAsync(long sessionId)
    {
        ErrorCode? error = (await SendAsync(new ClientFrame { KeepAlive = new() { SessionId = sessionId } }))?.KeepAlive.Error;
        return error is null || IsUndecided(error.Value) ? null : error;
    }

    private static bool IsUndecided(ErrorCode code) => code is ErrorCode.NotLeader or ErrorCode.OutcomeUnknown or ErrorCode.Quarantined;

    private Task<ServerFrame?> SendAsync(ClientFrame request)
    {
        TaskCompletionSource<ServerFrame?> response = new();
        host.Process.After(TimeoutUs, () => response.TrySetResult(null));
        host.Send(request, frame => host.Process.After(random.Skewed(100, 5_000), () => response.TrySetResult(frame)));
        return response.Task;
    }
}
