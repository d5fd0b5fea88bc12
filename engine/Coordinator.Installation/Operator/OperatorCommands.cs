using System.Globalization;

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

    /// <exception cref="StartupException">It is no number of a group.</exception>
    public static int GroupOf(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int group)
        ? group
        : throw new StartupException(ExitCode.BadOptions, $"--group is \"{text}\": allowed is the number of a group, from 0 on.");

    /// <exception cref="StartupException">It is not understood, or cannot be done.</exception>
    internal static Task RunAsync(string[] args, CancellationToken stopping) => args switch
    {
        ["snapshot", "save", .. var words] => SnapshotSaveCommand.RunAsync(words, stopping),
        ["snapshot", "show", var path] => SnapshotShowCommand.RunAsync(path),
        ["certificates", var folder, .. var names] when !folder.StartsWith('-') => CertificatesCommand.RunAsync(folder, names, Console.Out),
        ["health", .. var words] => HealthCommand.RunAsync(words, Console.Out, stopping),
        ["recover", "plan", .. var silos] => RecoverCommand.PlanAsync(silos, Console.Out, stopping),
        ["recover", "rebuild", var file, .. var silos] => RecoverCommand.RebuildAsync(file, silos, Console.Out, stopping),
        _ => throw new StartupException(
            ExitCode.BadOptions, $"\"{RedactedArguments.All(args)}\" is not understood. There are:\n\n{Commands}"),
    };
}
