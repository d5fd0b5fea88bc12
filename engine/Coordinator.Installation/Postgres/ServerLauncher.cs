using System.Diagnostics;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Starts and stops the server of one cluster, by pg_ctl: it gives the server a session of its own, which Ctrl-C in a
/// terminal does not reach, and drops an administrator's rights on Windows. What runs already is adopted. Of the silos that
/// share the server one at a time launches it, and all by one address.
/// </summary>
internal sealed class ServerLauncher(
    PostgresFolder home, PostgresPrograms programs, ServerAccount user, PostgresOptions options, ILogger logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan BlankPidFilePatience = TimeSpan.FromSeconds(1);

    /// <summary>Those of a container that is being stopped end in a moment.</summary>
    private static readonly TimeSpan OtherContainerPatience = TimeSpan.FromSeconds(5);
    private static readonly (string Mode, TimeSpan Patience)[] StopModes =
        [("fast", TimeSpan.FromSeconds(3)), ("immediate", TimeSpan.FromSeconds(1))];

    private readonly ServerProcessesLock _processes = new(home.Parent);
    private volatile bool _isStarting;

    /// <summary>
    /// A postmaster that is ready and reached at <paramref name="address"/>. If this is cancelled or fails, one may still
    /// run: <see cref="StopAsync"/>.
    /// </summary>
    public async Task<Postmaster> LaunchAsync(ServerAddress address, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timeout = new(options.StartTimeout);
        using CancellationTokenSource either =
            CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        string problem = "";
        try
        {
            while (true)
            {
                if (Postmaster.Find(home.Cluster) is { } running)
                {
                    if (await AdoptAsync(running, address, either.Token))
                    {
                        logger.PostgresAdopted(programs.Version, running.Pid, home.LogFolder);
                        return running;
                    }
                }
                else if (await StartAsync(address, either.Token) is { } failure)
                {
                    problem = failure;
                    await Task.Delay(TimeSpan.FromMilliseconds(200), either.Token);
                }
                else if (Postmaster.Find(home.Cluster) is { } started)
                {
                    logger.PostgresStarted(programs.Version, started.Pid, home.LogFolder);
                    return started;
                }
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            await StopAsync();
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The private PostgreSQL did not get ready within {options.StartTimeout.TotalSeconds:0} s "
                + $"(Coordinator:Postgres:StartTimeout). {problem} Its log is in {home.LogFolder}.");
        }
    }

    /// <summary>Stops what runs, harder from step to step. Null if nothing ran; otherwise the mode that did it.</summary>
    public async Task<string?> StopAsync()
    {
        using Postmaster? postmaster = await FindStartedAsync();
        if (postmaster is null)
        {
            return null;
        }

        foreach ((string mode, TimeSpan patience) in StopModes)
        {
            long from = Stopwatch.GetTimestamp();
            await RunPgCtlAsync(["stop", "-D", PostgresFolder.ClusterName, "-m", mode, "-W", "-s"], CancellationToken.None);
            if (await DiesWithinAsync(postmaster, from, patience))
            {
                await ServerAddress.Of(postmaster.File).ReleaseAsync(user);
                return mode;
            }

            logger.PostgresStopEscalated(postmaster.Pid, mode);
        }

        postmaster.Kill();
        await DiesWithinAsync(postmaster, Stopwatch.GetTimestamp(), TimeSpan.FromSeconds(1));
        return "killed";
    }

    /// <summary>The last resort: no order, and next to no waiting.</summary>
    public async Task KillAsync()
    {
        using Postmaster? postmaster = await FindStartedAsync();
        postmaster?.Kill();
    }

    private async Task<bool> AdoptAsync(Postmaster running, ServerAddress address, CancellationToken cancellationToken)
    {
        while (running.IsAlive)
        {
            if (PostmasterFile.Read(home.Cluster) is { IsReady: true })
            {
                if (await IsReachedAsync(ServerAddress.Of(running.File), address, cancellationToken))
                {
                    return true;
                }

                await StopAsync();
            }

            await Task.Delay(PollInterval, cancellationToken);
        }

        running.Dispose();
        return false;
    }

    // An older version of this program chooses another address at each start.
    private async Task<bool> IsReachedAsync(
        ServerAddress actual, ServerAddress wanted, CancellationToken cancellationToken) =>
        actual.IsReachable && (actual == wanted || await wanted.TryLinkToAsync(actual, user, cancellationToken));

    /// <summary>Null if the server is up; a problem if it may help to try again.</summary>
    private async Task<string?> StartAsync(ServerAddress address, CancellationToken cancellationToken)
    {
        if (!home.HasCluster)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The cluster in {home.Cluster} is gone. Put it back, and the silo goes on with it. If it is lost, start the silo again: it says how to go on.");
        }

        // First of all: a server whose pid file is changed ends, and silos in its container may use it.
        await WaitForOtherContainerAsync(cancellationToken);
        if (PostmasterFile.IsBlank(home.Cluster))
        {
            return await RemoveBlankPidFileAsync(cancellationToken);
        }

        if (PostmasterFile.Read(home.Cluster) is { } stale)
        {
            await PassOverAsync(stale, address);
        }

        if (await address.IsAnsweredAsync(cancellationToken))
        {
            return address.Taken().Message; // Or by a process of the dead server that is about to end.
        }

        if (!await address.PrepareAsync(user, cancellationToken))
        {
            throw address.Taken();
        }

        address.RemoveLeftOvers();
        await user.MakeFolderAsync(home.LogFolder, cancellationToken);
        File.Delete(home.StartLog);
        _isStarting = true;
        try
        {
            // Not cancelled half-way: the server that pg_ctl has begun to start could not be found again yet.
            Task<ProgramResult> start = StartServerAsync(
                [
                    "start", "-D", PostgresFolder.ClusterName, "-w", "-t", $"{options.StartTimeout.TotalSeconds:0}", "-s",
                    "-l", PostgresFolder.StartLogName, "-o", PrivateServerSettings.CommandLine(address),
                ]);
            while (await Task.WhenAny(start, Task.Delay(PollInterval, CancellationToken.None)) != start)
            {
                if (cancellationToken.IsCancellationRequested)
                {
                    using Postmaster? early = Postmaster.Find(home.Cluster);
                    early?.Kill(); // It has served nobody yet.
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
            ProgramResult result = await start;
            return result.ExitCode == 0 ? null : DescribeFailure(result);
        }
        finally
        {
            _isStarting = false;
        }
    }

    private async Task WaitForOtherContainerAsync(CancellationToken cancellationToken)
    {
        for (long from = Stopwatch.GetTimestamp(); _processes.AreElsewhere;)
        {
            if (Stopwatch.GetElapsedTime(from) >= OtherContainerPatience)
            {
                throw new StartupException(
                    ExitCode.DataFolderInUse,
                    $"A PostgreSQL server still works on the files in {home.Cluster}, and can't be reached from here: it was started in another "
                    + "container, whose silo has ended without stopping it. A second server would destroy the data. Stop that container, or start "
                    + "the silo there and stop it in order.");
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    /// <summary>
    /// Whoever writes the file does so within the patience; if a server should live that has not, PostgreSQL refuses the
    /// next one because of the shared memory that the first one has.
    /// </summary>
    private async Task<string> RemoveBlankPidFileAsync(CancellationToken cancellationToken)
    {
        string file = Path.Combine(home.Cluster, PostmasterFile.Name);
        for (long from = Stopwatch.GetTimestamp(); PostmasterFile.IsBlank(home.Cluster);)
        {
            if (Stopwatch.GetElapsedTime(from) >= BlankPidFilePatience)
            {
                File.Delete(file);
                logger.BlankPidFile(file);
                break;
            }

            await Task.Delay(PollInterval, cancellationToken);
        }

        return $"{file} was empty.";
    }

    private async Task PassOverAsync(PostmasterFile stale, ServerAddress address)
    {
        switch (Postmaster.HolderOf(stale, home.Cluster))
        {
            case PidHolder.Stranger:
                logger.StalePidFile(stale.Pid);
                PostmasterFile.ReplaceStalePid(home.Cluster);
                break;
            case PidHolder.Unknown:
                string file = Path.Combine(home.Cluster, PostmasterFile.Name);
                throw new StartupException(
                    ExitCode.NoPostgres,
                    $"{file} names process {stale.Pid}, which may be the server of this cluster, but cannot be looked into from "
                    + "here. If it is, stop it; if it is not, delete the file.");
            default:
                break;
        }

        if (ServerAddress.Of(stale) is { } left && left != address && !await left.IsAnsweredAsync(CancellationToken.None))
        {
            await left.ReleaseAsync(user);
        }
    }

    private string? DescribeFailure(ProgramResult result)
    {
        string log = File.Exists(home.StartLog) ? File.ReadAllText(home.StartLog) : "";
        using Postmaster? other = Postmaster.Find(home.Cluster);

        // Backends of a killed postmaster end by themselves in a moment; another start may have been quicker than ours.
        if (other is not null || log.Contains("shared memory", StringComparison.Ordinal))
        {
            return log.Trim();
        }

        throw new StartupException(
            ExitCode.NoPostgres,
            $"The private PostgreSQL {programs.Version} in {home.Folder} does not start.\n{result.Output}\n{log}".Trim()
            + $"\nIts log is in {home.LogFolder}.");
    }

    private async Task<Postmaster?> FindStartedAsync()
    {
        while (_isStarting)
        {
            if (Postmaster.Find(home.Cluster) is { } found)
            {
                return found;
            }

            await Task.Delay(PollInterval);
        }

        return Postmaster.Find(home.Cluster);
    }

    private static async Task<bool> DiesWithinAsync(Postmaster postmaster, long from, TimeSpan patience)
    {
        while (postmaster.IsAlive)
        {
            if (Stopwatch.GetElapsedTime(from) >= patience)
            {
                return false;
            }

            await Task.Delay(PollInterval);
        }

        return true;
    }

    /// <summary>
    /// A signal to the silo's process group, as a terminal or a supervisor sends it, must not end pg_ctl: the server that
    /// it has just forked would be left behind, and could not be found before it has written its pid file.
    /// </summary>
    private Task<ProgramResult> StartServerAsync(string[] arguments)
    {
        ProcessStartInfo start = user.Command(programs.PgCtl, arguments, home.Folder);
        if (OperatingSystem.IsLinux())
        {
            _processes.HoldBy(start);
            start.ArgumentList.Insert(0, start.FileName);
            start.FileName = "setsid"; // Of util-linux, as setpriv; it execs.
        }

        return ChildProgram.RunAsync(start, CancellationToken.None, leavesServer: true);
    }

    private Task<ProgramResult> RunPgCtlAsync(string[] arguments, CancellationToken cancellationToken) =>
        ChildProgram.RunAsync(user.Command(programs.PgCtl, arguments, home.Folder), cancellationToken);
}
