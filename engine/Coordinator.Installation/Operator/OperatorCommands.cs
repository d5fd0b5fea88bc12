using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Coordinator.Client.Connection;

namespace Coordinator.Installation.Operator;

/// <summary>The commands for operators, such as snapshot and recover: the program does one thing and ends.</summary>
internal static class OperatorCommands
{
    public const string Commands = $"""
          snapshot save FILE [--url URL] [--group N]   what a group is now, into a new file (default {ListenAddress.Default}, 0)
          snapshot save FOLDER --all [--url URL]   what all groups are, a file of each into a new folder
          snapshot show FILE|FOLDER        verify a file, or all in a folder, and print what is in it
          recover plan SILO… [--group N|--all]   what is left of a group that has lost its quorum; changes nothing
          recover rebuild FILE SILO… [--group N]   what is left, into a new file for --restore; asks first, or --yes CLUSTERID
          recover rebuild FOLDER SILO… --all   the same of all groups, a file of each into a new folder

          certificates FOLDER [NAME…]      an authority, and a certificate for silos at these names and on this machine
          health [ready|started|live] [--url URL]  exit code 0 if the silo is ready (default), has been since it was started, or answers;
                                           without a URL that of the data folder

          SILO: --config FILE or --data FOLDER of a stopped silo, or --database CONNECTIONSTRING of its database
        """;

    public static bool Knows(IReadOnlyList<string> args) => args is ["snapshot" or "recover" or "certificates" or "health", ..];

    public static async Task<ExitCode> RunAsync(string[] args)
    {
        using CancellationTokenSource stopping = new();
        void Stop(object? sender, ConsoleCancelEventArgs e)
        {
            e.Cancel = true;
            stopping.Cancel();
        }
        Console.CancelKeyPress += Stop;
        try
        {
            await RunAsync(args, stopping.Token);
            return ExitCode.Stopped;
        }
        catch (StartupException e)
        {
            await Console.Error.WriteLineAsync(e.Message);
            return e.ExitCode;
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync("Stopped; nothing was kept.");
            return ExitCode.Forced;
        }
        finally
        {
            Console.CancelKeyPress -= Stop;
        }
    }

    /// <summary>Parses the value of --group. Returns null if the option is absent.</summary>
    /// <exception cref="StartupException">The value is not a group number, or --all is also specified.</exception>
    public static int? GroupOf(string? text, bool isAll) => text is null ? null
        : isAll ? throw new StartupException(ExitCode.BadOptions, $"It is --group or --all. There are:\n\n{OperatorCommands.Commands}")
        : int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int group) ? group
        : throw new StartupException(ExitCode.BadOptions, $"--group is \"{text}\": allowed is the number of a group, from 0 on.");

    /// <exception cref="StartupException">It is not understood, or cannot be done.</exception>
    internal static Task RunAsync(string[] args, CancellationToken stopping)
    {
        Argument<string> path = new("path");
        Argument<string[]> names = new("names");
        // These are arrays because an option may be repeated. The last value wins.
        Option<string[]> url = new("--url"), group = new("--group"), yes = new("--yes");
        Option<bool> all = new("--all") { Arity = ArgumentArity.Zero };
        RecoverOptions recover = new($"Which silos are left? There are:\n\n{OperatorCommands.Commands}");
        Command root = new("coordinator")
        {
            new Command("snapshot") { new Command("save") { path, url, group, all }, new Command("show") { path } },
            new Command("recover") { recover.AddTo(new Command("plan") { yes }, group), recover.AddTo(new Command("rebuild") { path, yes }, group) },
            new Command("certificates") { path, names },
            new Command("health") { names },
        };
        ParseResult parsed = root.Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false });
        // The library accepts "--data a --data", which would silently omit a server from a recovery.
        bool lacksValue = parsed.CommandResult.Children.OfType<OptionResult>()
            .Any(result => result.Option is Option<string[]> && result.Tokens.Count < result.IdentifierTokenCount);
        // The library's error messages are never shown, because they quote arguments that may contain a password.
        return (parsed.Errors.Count == 0 && !lacksValue ? parsed.CommandResult.Command.Name : null) switch
        {
            "save" when !Target().StartsWith("--", StringComparison.Ordinal) => SnapshotSaveCommand.SaveAsync(
                Target(), GroupOf(Last(group), parsed.GetValue(all)) ?? (parsed.GetValue(all) ? null : 0), Last(url) ?? ListenAddress.Default,
                ClientEnvironment.Read(), stopping),
            "show" => SnapshotShowCommand.RunAsync(Target()),
            "plan" => recover.CreateCommand(parsed, Last(group), Console.Out).PlanAsync(stopping),
            // The path must come first. A later word could be part of an unquoted connection string.
            "rebuild" when Target() == args[2] => recover.CreateCommand(parsed, Last(group), Console.Out).RebuildAsync(Target(), Last(yes), stopping),
            "certificates" when !Target().StartsWith('-') => CertificatesCommand.RunAsync(Target(), parsed.GetValue(names) ?? [], Console.Out),
            "health" => HealthCommand.RunAsync(args[1..], Console.Out, stopping),
            _ => throw new StartupException(
                ExitCode.BadOptions, $"\"{RedactedArguments.All(args)}\" is not understood. There are:\n\n{Commands}"),
        };

        string Target() => parsed.GetRequiredValue(path);
        string? Last(Option<string[]> option) => parsed.GetValue(option)?.LastOrDefault();
    }
}
