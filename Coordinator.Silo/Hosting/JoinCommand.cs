using Coordinator.Client.Settings;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Builds the command line that runs another silo beside this one: the same program with --join, and the options that
/// both need.
/// </summary>
internal static class JoinCommand
{
    /// <summary>
    /// Not passed on: options of one silo alone, those of a first start, and those that may hold a password.
    /// </summary>
    private static readonly string[] Own =
    [
        "--join", "--listen", "--data", "--restore", "--floor", "--hold-back", "--Coordinator:Join", "--Coordinator:Listen",
        "--Coordinator:DataFolder", "--Coordinator:Restore:", "--Coordinator:TrustStorage", "--Coordinator:Orleans:Endpoint",
        "--Coordinator:Orleans:GatewayPort", "--Coordinator:Orleans:SiloName", "--Coordinator:Orleans:Url", "--Coordinator:Orleans:Databases:",
        "--Coordinator:Cluster:", "--Coordinator:Certificate:Password", "--Coordinator:OperatorToken", "--ConnectionStrings:",
    ];

    /// <summary>Relative to this silo's directory, and the next one may be started in another.</summary>
    private static readonly string[] Paths =
    [
        "--config", "--postgres", "--certificate", "--Coordinator:Postgres:BinFolder", "--Coordinator:Certificate:File",
        "--Coordinator:Certificate:Key", "--Coordinator:Orleans:CertificateAuthority", "--Coordinator:Certificate:ClientAuthority",
        "--Coordinator:Jwt:KeysFile",
        "--Coordinator:Secrets:KeyFile", "--Coordinator:Backup:Folder",
    ];

    public static string For(string folder) => For(
        Environment.ProcessPath!, Environment.GetCommandLineArgs(), folder);

    /// <param name="program">What runs: this program, or dotnet.</param>
    /// <param name="words">The program's file, and what followed it.</param>
    internal static string For(string program, IReadOnlyList<string> words, string folder)
    {
        List<string> command = [program];
        if (Path.GetFileNameWithoutExtension(program).Equals("dotnet", StringComparison.OrdinalIgnoreCase))
            command.Add(Path.GetFullPath(words[0]));
        command.AddRange(["--join", folder]);
        for (int i = 1; i < words.Count; i++)
        {
            (string name, string? value) = words[i].Split('=', 2) is [var before, var behind] ? (before, behind) : (words[i], null);
            bool hasValueApart = value is null && i + 1 < words.Count;
            if (hasValueApart)
                value = words[++i];
            if (Own.Any(own => name.StartsWith(own, StringComparison.OrdinalIgnoreCase)))
                continue;
            if (value is not null && Paths.Contains(name, StringComparer.OrdinalIgnoreCase))
                value = SettingText.ResolvePath(value, out _);
            command.AddRange(value is null ? [name] : hasValueApart ? [name, value] : [$"{name}={value}"]);
        }
        string line = string.Join(' ', command.Select(Quoted));
        // To PowerShell it would be a text otherwise, and no program.
        return line.StartsWith('"') ? $"& {line}" : line;
    }

    internal static string Quoted(string word) =>
        word.Length > 0 && word.All(c => char.IsAsciiLetterOrDigit(c) || "/\\:._-=,".Contains(c, StringComparison.Ordinal))
            ? word
            : OperatingSystem.IsWindows() ? $"\"{word}\"" : $"'{word.Replace("'", "'\\''", StringComparison.Ordinal)}'";
}
