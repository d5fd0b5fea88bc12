using System.Diagnostics;
using System.Text.RegularExpressions;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Downloads PostgreSQL and its missing libraries from the machine's APT sources, and unpacks the packages without
/// running their scripts. APT verifies the signatures as it does for an installation.
/// </summary>
internal sealed partial class AptPackageManager : IPackageManager
{
    // Use private package lists, because the system's lists can be missing or outdated, and only root can update them.
    // The hooks of an update would change the system.
    private const string Configuration = """
        #clear APT::Update::Pre-Invoke;
        #clear APT::Update::Post-Invoke;
        #clear APT::Update::Post-Invoke-Success;
        Acquire::Languages "none";

        """;

    // Every program in the bin folder is a link to this script, so callers need not know about the unpacked libraries.
    private const string Launcher = """
        #!/bin/sh
        root="${0%/*}/../root"
        for libraries in "$root"/lib/*-linux-* "$root"/usr/lib/*-linux-*; do
          export LD_LIBRARY_PATH="$libraries${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
        done
        exec "$root"/usr/lib/postgresql/*/bin/"${0##*/}" "$@"

        """;

    public string Name => "apt-get";

    public static AptPackageManager? Find() => OperatingSystem.IsLinux() && ChildProcessRunner.FindOnPath("apt-get") is not null ? new() : null;

    public async Task<string> DownloadAsync(int? major, string folder, ILogger logger, CancellationToken cancellationToken)
    {
        string work = Path.Combine(folder, "apt"), root = Path.Combine(folder, "root"), bin = Path.Combine(folder, "bin");
        Directory.CreateDirectory(Path.Combine(work, "lists", "partial"));
        RestrictedFolderCreator.Create(bin);
        await File.WriteAllTextAsync(Path.Combine(work, "apt.conf"), Configuration, cancellationToken);
        await File.WriteAllTextAsync(Path.Combine(bin, "launcher"), Launcher, cancellationToken);
        await RunAsync("chmod", "755", Path.Combine(bin, "launcher"));

        logger.DownloadProgress("reading the package lists");
        // One broken source fails the update, although another source may provide PostgreSQL.
        ChildProcessResult update = await ChildProcessRunner.RunAsync(Apt("update"), cancellationToken);
        ChildProcessResult plan = await ChildProcessRunner.RunAsync(
            Apt("install", "--simulate", "--no-install-recommends", major is null ? "postgresql" : $"postgresql-{major}"), cancellationToken);
        if (SelectPackages(plan.Output) is not [_, ..] packages)
            throw new IOException($"The package sources offer no suitable PostgreSQL.\n{plan.Output}\n{update.Output}".TrimEnd());

        logger.DownloadProgress($"downloading {string.Join(", ", packages)}");
        await ChildProcessRunner.ReadOutputAsync(Apt(["download", .. packages]), cancellationToken);
        logger.DownloadProgress("unpacking");
        foreach (string package in Directory.GetFiles(work, "*.deb"))
            await RunAsync("dpkg", "-x", package, root);
        Directory.Delete(work, recursive: true);

        string installation = Directory.GetDirectories(Path.Combine(root, "usr/lib/postgresql")).Single();
        // Without this module, PostgreSQL disables JIT compilation instead of failing to load LLVM.
        File.Delete(Path.Combine(installation, "lib/llvmjit.so"));
        foreach (string program in Directory.GetFiles(Path.Combine(installation, "bin")))
            File.CreateSymbolicLink(Path.Combine(bin, Path.GetFileName(program)), "launcher");
        // A power failure must not leave truncated files in an entry that is marked as complete.
        await RunAsync("sync", "--file-system", folder);
        return bin;

        Task RunAsync(string program, params string[] arguments) => ChildProcessRunner.ReadOutputAsync(new(program, arguments), cancellationToken);

        ProcessStartInfo Apt(params string[] arguments) =>
            new(Name, ["-qq", "-c", "apt.conf", "-o", $"Dir::State::Lists={work}/lists", "-o", $"Dir::Cache={work}", "-o", $"Dir::Log={work}", .. arguments])
            {
                WorkingDirectory = work,
                Environment = { ["LC_ALL"] = "C" },
            };
    }

    /// <summary>
    /// Selects the packages to unpack from the output of a simulated installation, or none if it includes no server.
    /// </summary>
    internal static string[] SelectPackages(string plan) => Server().Match(plan) is { Success: true, Groups: [_, var major] }
        ? [$"postgresql-{major}", $"postgresql-client-{major}", "libpq5", .. RequiredLibrary().Matches(plan).Select(match => match.Groups[1].Value)]
        : [];

    [GeneratedRegex(@"^Inst postgresql-(\d+) ", RegexOptions.Multiline)]
    private static partial Regex Server();

    // Upgrades are included, except for libc, which must match the system's loader. A colon marks another architecture.
    // Only JIT compilation needs LLVM and Z3, and only Debian's cluster scripts need Perl and the translations.
    [GeneratedRegex(@"^Inst (lib(?!pq5|llvm|z3|c6|c-|\S*perl|\S*-dev )[^\s:]+) ", RegexOptions.Multiline)]
    private static partial Regex RequiredLibrary();
}
