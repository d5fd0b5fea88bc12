using System.CommandLine;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Grains.Recovery;
using Coordinator.Installation;
using Coordinator.Installation.Operator;

namespace Coordinator.Control;

/// <summary>What the silo's own program does for operators, by the same code: snapshots, certificates, and what is left without a quorum.</summary>
internal static class OperatorCommands
{
    private const string NoSilosMessage = "Which silos are left? Name each of them, with --data, --config or --database.";

    public static Command Snapshot() => new("snapshot", "Saves what a group is as a file, and shows such files.") { Save(), Show() };

    public static Command Certificates()
    {
        Argument<string> folder = new("folder") { Description = "With the authority; it is made if it isn't there." };
        Argument<string[]> names = new("name") { Description = "Host names and addresses of the silos, besides this machine's.", Arity = ArgumentArity.ZeroOrMore };
        Command certificates = new("certificates", "Makes an authority, and a certificate for silos.") { folder, names };
        certificates.SetAction(async (parsed, _) =>
        {
            string path = Path.GetFullPath(parsed.GetRequiredValue(folder));
            await CertificatesCommand.RunAsync(path, parsed.GetValue(names) ?? [], Output.IsJson(parsed) ? TextWriter.Null : Console.Out);
            if (Output.IsJson(parsed))
            {
                Output.WriteJson(new
                {
                    Certificate = Path.Combine(path, CertificatesCommand.Silo),
                    Authority = Path.Combine(path, CertificatesCommand.Authority),
                    AuthorityKey = Path.Combine(path, CertificatesCommand.AuthorityKey),
                });
            }
            return ExitCode.Done;
        });
        return certificates;
    }

    public static Command Recover() => new("recover", "Says what is left when most databases are gone, and makes a snapshot of it. Runs on the machine that has it.") { Plan(), Rebuild() };

    private static Command Plan()
    {
        RecoverOptions survivors = new(NoSilosMessage);
        Command plan = new("plan", "What is left of a group that has lost its quorum; changes nothing.");
        survivors.AddTo(plan, ClusterCommands.Group);
        plan.SetAction(async (parsed, cancelled) =>
        {
            TextWriter output = Output.IsJson(parsed) ? TextWriter.Null : Console.Out;
            foreach (RecoveryPlan found in await survivors.CreateCommand(parsed, GroupText(parsed), output).PlanAsync(cancelled))
            {
                if (Output.IsJson(parsed))
                    Output.WriteJson(ShownPlan.Of(found));
            }
            return ExitCode.Done;
        });
        return plan;
    }

    private static Command Rebuild()
    {
        RecoverOptions survivors = new(NoSilosMessage);
        Argument<string> path = new("file") { Description = "A new snapshot file, for a silo's --restore; with --all a new folder." };
        Option<string?> yes = new("--yes") { Description = "The cluster's id; without it, it is asked for.", HelpName = "id" };
        Command rebuild = new("rebuild", "Writes what is left into a new file. What is lost is given up.") { path, yes };
        survivors.AddTo(rebuild, ClusterCommands.Group);
        rebuild.SetAction(async (parsed, cancelled) =>
        {
            string? confirmed = parsed.GetValue(yes);
            // Who has to confirm it needs to read what is lost.
            TextWriter output = !Output.IsJson(parsed) ? Console.Out : confirmed is null ? Console.Error : TextWriter.Null;
            await survivors.CreateCommand(parsed, GroupText(parsed), output).RebuildAsync(parsed.GetRequiredValue(path), confirmed, cancelled);
            if (Output.IsJson(parsed))
                ShownSnapshot.Write(parsed.GetRequiredValue(path));
            return ExitCode.Done;
        });
        return rebuild;
    }

    private static Command Save()
    {
        Argument<string> path = new("file") { Description = "A new file; with --all a new folder." };
        Option<bool> all = new("--all") { Description = "All groups, a file of each." };
        Command save = new("save", "Saves all that a group is, from a silo that has a peer of it, and verifies the file.") { path, ClusterCommands.Group, all };
        save.SetAction(async (parsed, cancelled) =>
        {
            int? group = parsed.GetValue(ClusterCommands.Group);
            if (parsed.GetValue(all) && group is not null)
                throw new ArgumentException("Either --all or --group, not both.");
            CoordinatorClientOptions options = Connection.OptionsOf(parsed);
            bool isAnswered = false;
            for (int i = 0; ; i++)
            {
                try
                {
                    await SnapshotSaveCommand.SaveAsync(
                        parsed.GetRequiredValue(path), parsed.GetValue(all) ? null : group ?? 0, options.Endpoints[i], options, cancelled, shows: !Output.IsJson(parsed));
                    if (Output.IsJson(parsed))
                        ShownSnapshot.Write(parsed.GetRequiredValue(path));
                    return ExitCode.Done;
                }
                catch (StartupException e) when (i + 1 < options.Endpoints.Count)
                {
                    isAnswered |= !IsSilence(e);
                    await Console.Error.WriteLineAsync($"coordctl: {e.Message} The next silo is asked.");
                }
                catch (StartupException e) when (!isAnswered && IsSilence(e))
                {
                    throw new CoordinatorTimeoutException(e.Message);
                }
            }
        });
        return save;
    }

    private static Command Show()
    {
        Argument<string> path = new("file") { Description = "A file, or a folder of them." };
        Command show = new("show", "Verifies a snapshot, and prints what is in it.") { path };
        show.SetAction(async (parsed, _) =>
        {
            if (Output.IsJson(parsed))
                ShownSnapshot.Write(parsed.GetRequiredValue(path));
            else
                await SnapshotShowCommand.RunAsync(parsed.GetRequiredValue(path));
            return ExitCode.Done;
        });
        return show;
    }

    /// <summary>Whether the silo said nothing at all, or stopped in the middle.</summary>
    private static bool IsSilence(StartupException problem) => problem.InnerException is HttpRequestException or OperationCanceledException;

    private static string? GroupText(ParseResult parsed) => parsed.GetValue(ClusterCommands.Group)?.ToString(CultureInfo.InvariantCulture);
}
