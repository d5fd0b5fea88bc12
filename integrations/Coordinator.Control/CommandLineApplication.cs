using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Control.Access;
using Coordinator.Control.Bench;
using Coordinator.Control.Cluster;
using Coordinator.Control.Completion;
using Coordinator.Control.Connections;
using Coordinator.Control.Jobs;
using Coordinator.Control.Locks;
using Coordinator.Control.Partitions;
using Coordinator.Control.Settings;
using Coordinator.Peers.Startup;
using ErrorCode = Coordinator.Contracts.ErrorCode;

namespace Coordinator.Control;

/// <summary>Builds the command tree and maps failures to messages and exit codes.</summary>
internal static class CommandLineApplication
{
    // Disable System.CommandLine's response files, so that an argument can begin with @.
    private static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    /// <summary>All runs share this tree, because a static option keeps every tree that contains it.</summary>
    internal static RootCommand Root { get; } = Build();

    public static async Task<int> RunAsync(string[] args)
    {
        using StopSignalHandler signals = new();
        ParseResult parsed = Parse(args);
        bool runs = RunsProgram(parsed);
        // A missing subcommand prints the full help. Other usage errors print one line.
        if (parsed.Action is ParseErrorAction && (parsed.UnmatchedTokens.Count > 0 || parsed.CommandResult.Command.Subcommands.Count == 0))
        {
            Console.Error.WriteLine($"coordctl: {DescribeUsageError(parsed)}");
            return runs ? ExitCode.NotRun : ExitCode.Usage;
        }
        try
        {
            await using IAsyncDisposable? database = await GlobalOptions.OpenDatabaseAsync(parsed, signals.Stopping);
            int code = await parsed.InvokeAsync(
                new CommandInvocation(signals) { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null }, signals.Stopping);
            return parsed.Action is ParseErrorAction ? runs ? ExitCode.NotRun : ExitCode.Usage : code;
        }
        catch (IOException e) when (CommandOutputWriter.IsBrokenPipe(e))
        {
            return ExitCode.BrokenPipe;
        }
        catch (Exception e) when (Explain(e, signals) is var (code, message))
        {
            Console.Error.WriteLine($"coordctl: {message}");
            return runs && code != ExitCode.NotAcquired ? ExitCode.NotRun : code;
        }
    }

    /// <summary>Returns whether the command runs another program while it holds a lock.</summary>
    public static bool RunsProgram(ParseResult parsed) =>
        parsed.CommandResult.Command.Name is LockAndElectCommands.Lock or LockAndElectCommands.Elect or JobRunCommand.Run;

    internal static ParseResult Parse(string[] args)
    {
        ParseResult parsed = Root.Parse(args, Parser);
        if (!RunsProgram(parsed) || !DatabaseOption.BelongsToProgram(parsed))
            return parsed;

        RootCommand withoutOption = Build();
        withoutOption.Parse(args, Parser).CommandResult.Command.Options.Remove(DatabaseOption.Option);
        return withoutOption.Parse(args, Parser);
    }

    private static RootCommand Build()
    {
        RootCommand root =
            new("The Coordinator command-line tool. Exit codes: 0 success, 1 rejected or not found, 2 usage error, 3 no server responded, 4 outcome unknown.");
        GlobalOptions.AddOptions(root);
        CommandOutputWriter.AddOptions(root);
        Command[] commands =
        [
            LockAndElectCommands.BuildLock(), LockAndElectCommands.BuildElect(), LeaseCommands.Build(),
            JobCommands.List(), JobCommands.Build(), PartitionCommands.List(), PartitionCommands.Build(),
            WaitCommands.Why(), WaitCommands.Waits(), WaitCommands.Holders(), LockHistoryCommand.Build(),
            LockInspectionCommands.RequestRelease(), LockInspectionCommands.ForceRelease(), HandOverCommand.Build(),
            ConfigCommands.Build(), ClusterCommands.Status(), ClusterCommands.Sessions(),
            FlagCommands.Build(),
            PeerCommands.Build(), ClusterCommands.TransferLeader(), ClusterCommands.ConfirmUpgrade(),
            EndGracePeriodCommand.Build(), EnvironmentCommand.Build(), OperatorCommands.Snapshot(), OperatorCommands.Recover(),
            OperatorCommands.Certificates(), AccessCommands.Build(),
            TokenCommands.Build(), AuditCommand.Build(), BenchCommand.Build(), CompletionCommand.Build(),
            CompletionCommand.BuildResponse(root),
        ];
        foreach (Command command in commands)
            root.Add(command);
        DatabaseOption.AddTo(root);
        return root;
    }

    private static string DescribeUsageError(ParseResult parsed)
    {
        string command = "";
        for (SymbolResult? at = parsed.CommandResult; at is CommandResult one; at = one.Parent)
            command = $"{(one.Parent is null ? "coordctl" : one.Command.Name)} {command}";
        string mistake = parsed.UnmatchedTokens is [var word, ..]
            ? $"Unrecognized command or argument \"{word}\"."
            : string.Join(' ', parsed.Errors.Select(error => error.Message));
        string? meant = parsed.UnmatchedTokens switch
        {
            ["set", ..] => "put",
            ["list", ..] => "ls",
            ["delete" or "del" or "remove", ..] => "rm",
            _ => null,
        };
        if (parsed.CommandResult.Command.Subcommands.Any(known => known.Name == meant))
            mistake += $" Did you mean \"{command}{meant}\"?";
        return $"{mistake} Run \"{command}--help\" for usage.";
    }

    internal static (int Code, string Message)? Explain(Exception exception, StopSignalHandler signals) => exception switch
    {
        OperationCanceledException when signals.Stopping.IsCancellationRequested => (128 + 2, "stopped."),
        LockNotAcquiredException e => (ExitCode.NotAcquired, e.Message),
        // A server responded, so do not suggest checking the cluster's address.
        CoordinatorTimeoutException e when e is { Refusal: ErrorCode.NoQuorum } or { Refusal: null, WasConnected: true } =>
            (ExitCode.Unreachable, $"{e.Message} Run \"coordctl status\" to see the cause."),
        CoordinatorTimeoutException { Refusal: not null } e => (ExitCode.Unreachable, e.Message),
        CoordinatorTimeoutException e => (ExitCode.Unreachable,
            $"{e.Message.TrimEnd('.')}. If the cluster has a different address, set it with --endpoint or {EnvironmentOptionsReader.EndpointsVariable}."),
        CoordinatorOutcomeUnknownException or CoordinatorException { Code: ErrorCode.OutcomeUnknown } => (ExitCode.Unknown, exception.Message),
        RevisionCompactedException { CompactedRevision: > 0 } e => (ExitCode.No, $"{e.Message} The oldest available revision is {e.CompactedRevision}."),
        CoordinatorException { Code: ErrorCode.Unauthenticated } e =>
            (ExitCode.No, $"{e.Message} Provide an access token with --token-file or {EnvironmentOptionsReader.TokenVariable}."),
        CoordinatorException e => (ExitCode.No, e.Message),
        StartupException e => (e.ExitCode == Coordinator.Peers.Startup.ExitCode.BadOptions ? ExitCode.Usage : ExitCode.No, e.Message),
        ArgumentException or FormatException or IOException or UnauthorizedAccessException => (ExitCode.Usage, exception.Message),
        _ => null,
    };
}
