using System.CommandLine;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Operator;

/// <summary>
/// The command-line options of <c>recover plan</c> and <c>recover rebuild</c>. The server and coordctl both use these
/// options.
/// </summary>
/// <param name="noSilosMessage">The error message for a command line that names no server.</param>
internal sealed class RecoverOptions(string noSilosMessage)
{
    private readonly Option<string[]>[] _silos =
    [
        new("--data")
        {
            Description = "The data folder of a stopped server with a private PostgreSQL. Repeat --data, --config or --database for each server.",
            HelpName = "folder",
        },
        new("--config") { Description = "The configuration file of a stopped server.", HelpName = "file" },
        new("--database") { Description = "The connection string of a stopped server's database.", HelpName = "text" },
    ];

    private readonly Option<bool> _all = new("--all") { Description = "All groups." };

    private readonly Option<bool> _rolledBack = new("--rolled-back")
    {
        Description = "States that the databases were restored to an earlier time, so that none of their peers counts as a voter.",
    };

    /// <summary>Adds the recovery options to a command.</summary>
    /// <param name="group">The --group option, which each executable defines itself.</param>
    public Command AddTo(Command command, Option group)
    {
        foreach (Option option in (Option[])[.. _silos, group, _all, _rolledBack])
            command.Add(option);
        return OperatorCommands.RequireOptionValues(command);
    }

    /// <summary>Creates the recovery command from the parsed arguments.</summary>
    /// <exception cref="StartupException">No server is specified, or the options contradict each other.</exception>
    public RecoverCommand CreateCommand(ParseResult parsed, string? group, TextWriter output)
    {
        SiloToRecover[] silos = [.. _silos.SelectMany(option => (parsed.GetValue(option) ?? []).Select(value => new SiloToRecover(option.Name, value)))];
        if (silos.Length == 0)
            throw new StartupException(ExitCode.BadOptions, noSilosMessage);
        return new RecoverCommand(silos, OperatorCommands.GroupOf(group, parsed.GetValue(_all)), parsed.GetValue(_all), output)
        {
            IsRolledBack = parsed.GetValue(_rolledBack),
        };
    }
}
