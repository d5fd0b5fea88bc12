using Coordinator.Installation.Operator;

namespace Coordinator.Installation;

/// <summary>
/// The command line: short names for the common options, --Coordinator:NAME for all. An unknown argument is refused,
/// never ignored.
/// </summary>
internal static class CommandLine
{
    public const string Usage = $"""
        Coordinator silo: locks, leases, elections and configuration.

          --config FILE             options in a JSON file, over those of appsettings.json
          --listen ADDRESS          where to serve            (default {ListenAddress.Default})
          --certificate FILE        serve over TLS with this certificate, PEM or PFX
          --data FOLDER             what is kept, kept here   (default {StorageOptionsReader.DefaultDataFolder}, of the current directory)
          --join FOLDER             run another silo on this machine, beside the one whose data folder this is
          --postgres FOLDER         the folder of initdb, pg_ctl and postgres (default: search PATH and the usual folders)
          --require-authentication true   serve only callers that show an access token
          --allow-insecure true     serve other machines, though anybody there may do everything
          --restore FILE|FOLDER     make a new cluster of a snapshot file, or of a folder with one of each group, in
                                    empty databases; in a cluster the same on all silos
          --floor N                 with --restore: index and revision begin at N at the lowest
          --hold-back TIME          with --restore: nothing is granted for so long (default {DefaultHoldBack})
          --Coordinator:NAME VALUE  any option of the section Coordinator in appsettings.json
          --ConnectionStrings:Coordinator "Host=…"   use this PostgreSQL server instead of a private one

          --version                 print the program's version
          --help                    print this

        The environment works too, with two underscores: Coordinator__Listen, ConnectionStrings__Coordinator.

        For the operator:

        {OperatorCommands.Commands}
        """;

    private const string DefaultHoldBack = "1 day and 1 minute, the longest that anybody may hold";
    private const string ConfigFile = "--config";

    public static readonly Dictionary<string, string> ShortNames = new(StringComparer.OrdinalIgnoreCase)
    {
        [ConfigFile] = "ConfigFile",
        ["--listen"] = "Coordinator:Listen",
        ["--certificate"] = "Coordinator:Certificate:File",
        ["--data"] = "Coordinator:DataFolder",
        ["--join"] = "Coordinator:Join",
        ["--postgres"] = "Coordinator:Postgres:BinFolder",
        [Restore] = "Coordinator:Restore:File",
        ["--floor"] = "Coordinator:Restore:Floor",
        ["--hold-back"] = "Coordinator:Restore:HoldBack",
        ["--require-authentication"] = "Coordinator:RequireAuthentication",
        ["--allow-insecure"] = "Coordinator:AllowInsecure",
    };

    private const string Restore = "--restore";

    private static readonly string[] Sections = ["--Coordinator:", "--ConnectionStrings:", "--Logging:"];

    public static bool AsksForVersion(IReadOnlyList<string> args) => args is ["--version" or "-v" or "version"];

    public static bool AsksForHelp(IEnumerable<string> args) => args.Any(arg => arg is "--help" or "-h" or "-?");

    /// <summary>The file that --config names, the last one counts; null: none.</summary>
    public static string? FindConfigFile(string[] args) => new ConfigurationBuilder().AddCommandLine(args, ShortNames).Build()[ShortNames[ConfigFile]];

    /// <exception cref="StartupException">A word is not understood.</exception>
    public static void Check(IReadOnlyList<string> args)
    {
        int restores = 0;
        for (int i = 0; i < args.Count; i++)
        {
            string name = args[i].Split('=')[0];
            if (name.Equals(Restore, StringComparison.OrdinalIgnoreCase) && ++restores > 1)
            {
                throw new StartupException(
                    ExitCode.BadOptions, $"{Restore} is given twice: put the files of all groups into one folder, and name that.");
            }

            if (!ShortNames.ContainsKey(name)
                && !Sections.Any(section => name.StartsWith(section, StringComparison.OrdinalIgnoreCase)))
            {
                string word = RedactedArguments.One(args, i);
                string which = word == RedactedArguments.Hidden
                    ? $"Word {i + 1} is not understood (a value with spaces, ; or & goes in quotes)"
                    : $"\"{word}\" is not understood";
                throw new StartupException(ExitCode.BadOptions, $"{which}.\n\n{Usage}");
            }

            if (!args[i].Contains('=', StringComparison.Ordinal) && ++i == args.Count)
            {
                throw new StartupException(ExitCode.BadOptions, $"{name} wants a value after it.\n\n{Usage}");
            }
        }
    }
}
