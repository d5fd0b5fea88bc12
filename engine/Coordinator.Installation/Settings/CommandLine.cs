using Coordinator.Installation.Operator;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation;

/// <summary>
/// Defines and validates the command line. Common options have short names, and every option is available as
/// <c>--Coordinator:NAME</c>. An unknown argument is an error.
/// </summary>
internal static class CommandLine
{
    public const string Usage = $"""
        Coordinator server: locks, leases, elections and configuration.

          --config FILE             JSON file with options that override appsettings.json
          --listen ADDRESS          address to listen on (default: {ListenAddressParser.Default})
          --certificate FILE        enable TLS with this certificate (PEM or PFX)
          --data FOLDER             data folder (default: {StorageOptionsReader.DefaultDataFolder}, relative to the current directory)
          --join FOLDER             run an additional server on this machine, joining the one with this data folder
          --postgres FOLDER         folder of initdb, pg_ctl and postgres (default: search PATH and standard folders)
          --require-authentication true   require an access token from all callers
          --allow-insecure true     accept remote callers without authentication, giving them full access
          --restore FILE|FOLDER     create a new cluster in empty databases from a snapshot file, or from a folder
                                    with one file per group; use the same value on all servers
          --floor N                 with --restore: minimum initial log index and revision
          --hold-back TIME          with --restore: grace period without grants (default: {DefaultGracePeriod})
          --Coordinator:NAME VALUE  set any option of the Coordinator section in appsettings.json
          --ConnectionStrings:Coordinator "Host=…"   use this PostgreSQL server instead of a private one

          --version                 print the version
          --help                    print this help

        Environment variables use two underscores: Coordinator__Listen, ConnectionStrings__Coordinator.

        Operator commands:

        {OperatorCommands.Commands}
        """;

    private const string DefaultGracePeriod = "1 day and 1 minute, the maximum hold time";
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

    public static bool RequestsVersion(IReadOnlyList<string> args) => args is ["--version" or "-v" or "version"];

    public static bool RequestsHelp(IEnumerable<string> args) => args.Any(arg => arg is "--help" or "-h" or "-?");

    /// <summary>
    /// Returns the file of the last <c>--config</c> option, or <see langword="null"/> if there is none.
    /// </summary>
    public static string? FindConfigFile(string[] args) => new ConfigurationBuilder().AddCommandLine(args, ShortNames).Build()[ShortNames[ConfigFile]];

    /// <summary>Validates the arguments.</summary>
    /// <exception cref="StartupException">An argument is unknown, repeated or missing its value.</exception>
    public static void Check(IReadOnlyList<string> args)
    {
        int restores = 0;
        for (int i = 0; i < args.Count; i++)
        {
            string name = args[i].Split('=')[0];
            if (name.Equals(Restore, StringComparison.OrdinalIgnoreCase) && ++restores > 1)
            {
                throw new StartupException(
                    ExitCode.BadOptions, $"{Restore} was specified more than once. Put the files of all groups into one folder, and specify that folder.");
            }

            if (!ShortNames.ContainsKey(name)
                && !Sections.Any(section => name.StartsWith(section, StringComparison.OrdinalIgnoreCase)))
            {
                string word = ArgumentRedactor.One(args, i);
                string which = word == ArgumentRedactor.Hidden
                    ? $"Argument {i + 1} is not recognized (quote any value that contains spaces, ; or &)"
                    : $"Unknown argument \"{word}\"";
                throw new StartupException(ExitCode.BadOptions, $"{which}.\n\n{Usage}");
            }

            if (!args[i].Contains('=', StringComparison.Ordinal) && ++i == args.Count)
            {
                throw new StartupException(ExitCode.BadOptions, $"{name} requires a value.\n\n{Usage}");
            }
        }
    }
}
