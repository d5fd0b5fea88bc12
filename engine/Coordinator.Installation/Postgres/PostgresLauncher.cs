using System.Diagnostics;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Starts and stops the server of one PostgreSQL cluster, or attaches to a server that is already running. This class
/// uses <c>pg_ctl</c>, which starts the server in a separate process session so that Ctrl-C does not reach the server.
/// On Windows, <c>pg_ctl</c> also drops administrator rights. Silos that share the server take turns calling the
/// launcher and use the same address.
/// </summary>
internal sealed class PostgresLauncher(
    PostgresFolder home, PostgresBinaries programs, PostgresOsAccount user, PostgresOptions options, ILogger logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan BlankPidFileTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long to wait for PostgreSQL processes in another container to exit. They exit quickly if that container is
    /// being stopped.
    /// </summary>
    private static readonly TimeSpan OtherContainerTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The timeouts leave time for the kill, even if every earlier step of the shutdown times out.</summary>
    private static readonly (string Mode, TimeSpan Timeout)[] StopModes =
        [("fast", TimeSpan.FromSeconds(3)), ("immediate", TimeSpan.FromSeconds(0.5))];

    private readonly PostgresLivenessFileLock _processes = new(home.Parent);
    private volatile bool _isStarting;

    /// <summary>
    /// Starts PostgreSQL or attaches to the running instance. Returns the main PostgreSQL process when PostgreSQL is
    /// ready and reachable at <paramref name="address"/>. After a cancellation or failure, PostgreSQL may still be
    /// running, so call <see cref="StopAsync"/>.
    /// </summary>
    public async Task<Postmaster> LaunchAsync(PostgresAddress address, CancellationToken cancellationToken)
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
                $"The private PostgreSQL did not become ready within {options.StartTimeout.TotalSeconds:0} s (Coordinator:Postgres:StartTimeout). "
                + $"{problem} Its log is in {home.LogFolder}.");
        }
    }

    /// <summary>
    /// Stops the server with escalating shutdown modes. Returns the mode that succeeded, or <see langword="null"/> if
    /// no server was running.
    /// </summary>
    public async Task<string?> StopAsync()
    {
        using Postmaster? postmaster = await FindStartedAsync();
        if (postmaster is null)
        {
            return null;
        }

        foreach ((string mode, TimeSpan timeout) in StopModes)
        {
            long from = Stopwatch.GetTimestamp();
            await RunPgCtlAsync(["stop", "-D", PostgresFolder.ClusterName, "-m", mode, "-W", "-s"], CancellationToken.None);
            if (await DiesWithinAsync(postmaster, from, timeout))
            {
                await PostgresAddress.Of(postmaster.File).ReleaseAsync(user);
                return mode;
            }

            logger.PostgresStopEscalated(postmaster.Pid, mode);
        }

        postmaster.Kill();
        await DiesWithinAsync(postmaster, Stopwatch.GetTimestamp(), TimeSpan.FromSeconds(1));
        return "killed";
    }

    /// <summary>Kills PostgreSQL as a last resort, without a clean shutdown and with minimal waiting.</summary>
    public async Task KillAsync()
    {
        using Postmaster? postmaster = await FindStartedAsync();
        postmaster?.Kill();
    }

    private async Task<bool> AdoptAsync(Postmaster running, PostgresAddress address, CancellationToken cancellationToken)
    {
        while (running.IsAlive)
        {
            if (PostmasterPidFile.Read(home.Cluster) is { IsReady: true })
            {
                if (await IsReachedAsync(PostgresAddress.Of(running.File), address, cancellationToken))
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

    // A PostgreSQL that was left running can have another address. In that case, create a symbolic link from the wanted
    // socket to the actual socket.
    private async Task<bool> IsReachedAsync(
        PostgresAddress actual, PostgresAddress wanted, CancellationToken cancellationToken) =>
        actual.IsReachable && (actual == wanted || await wanted.TryLinkToAsync(actual, user, cancellationToken));

    /// <summary>
    /// Starts PostgreSQL. Returns <see langword="null"/> on success, or a description of a failure that may be
    /// transient.
    /// </summary>
    private async Task<string?> StartAsync(PostgresAddress address, CancellationToken cancellationToken)
    {
        if (!home.HasCluster)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The PostgreSQL cluster in {home.Cluster} is missing. Put it back to let the server continue. "
                + $"If it is lost, restart the server for instructions on how to proceed.");
        }

        // Check for PostgreSQL processes in another container before touching the pid file. Changing that file would
        // terminate a PostgreSQL server that silos in the other container may be using.
        await WaitForOtherContainerAsync(cancellationToken);
        if (PostmasterPidFile.IsBlank(home.Cluster))
        {
            return await RemoveBlankPidFileAsync(cancellationToken);
        }

        if (PostmasterPidFile.Read(home.Cluster) is { } stale)
        {
            await HandleStalePidFileAsync(stale, address);
        }

        if (await address.HasListenerAsync(cancellationToken))
        {
            // The listening process may be left over from the previous PostgreSQL server and may exit soon. Report a
            // transient failure.
            return address.Taken().Message;
        }

        if (!await address.PrepareAsync(user, cancellationToken))
        {
            throw address.Taken();
        }

        address.RemoveLeftOvers();
        await user.CreateFolderAsync(home.LogFolder, cancellationToken);
        File.Delete(home.StartLog);
        _isStarting = true;
        try
        {
            // Do not cancel pg_ctl, because it may have just started a PostgreSQL process. That process has no pid file
            // yet, so the silo could not find and stop it.
            Task<ChildProcessResult> start = StartServerAsync(
                [
                    "start", "-D", PostgresFolder.ClusterName, "-w", "-t", $"{options.StartTimeout.TotalSeconds:0}", "-s",
                    "-l", PostgresFolder.StartLogName, "-o", PrivatePostgresSettings.CommandLine(address),
                ]);
            while (await Task.WhenAny(start, Task.Delay(PollInterval, CancellationToken.None)) != start)
            {
                if (cancellationToken.IsCancellationRequested)
                {
                    using Postmaster? early = Postmaster.Find(home.Cluster);
                    early?.Kill(); // Killing PostgreSQL is safe here, because it has not served any client yet.
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
            ChildProcessResult result = await start;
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
            if (Stopwatch.GetElapsedTime(from) >= OtherContainerTimeout)
            {
                throw new StartupException(
                    ExitCode.DataFolderInUse,
                    $"A PostgreSQL server is still using the files in {home.Cluster} but is unreachable from here. "
                    + $"It was started in another container, whose Coordinator server exited without stopping it. "
                    + $"A second instance would corrupt the data. Stop that container, or start Coordinator there and shut it down cleanly.");
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    /// <summary>
    /// Deletes the pid file if it is still blank after a timeout. A starting PostgreSQL server normally fills the file
    /// well within that time. Deleting the file is safe even if that server is still alive, because the server's shared
    /// memory prevents a second server from starting.
    /// </summary>
    private async Task<string> RemoveBlankPidFileAsync(CancellationToken cancellationToken)
    {
        string file = Path.Combine(home.Cluster, PostmasterPidFile.Name);
        for (long from = Stopwatch.GetTimestamp(); PostmasterPidFile.IsBlank(home.Cluster);)
        {
            if (Stopwatch.GetElapsedTime(from) >= BlankPidFileTimeout)
            {
                File.Delete(file);
                logger.BlankPidFile(file);
                break;
            }

            await Task.Delay(PollInterval, cancellationToken);
        }

        return $"{file} was empty.";
    }

    private async Task HandleStalePidFileAsync(PostmasterPidFile stale, PostgresAddress address)
    {
        switch (Postmaster.HolderOf(stale, home.Cluster))
        {
            case PostmasterPidOwner.Stranger:
                logger.StalePidFile(stale.Pid);
                PostmasterPidFile.ReplaceStalePid(home.Cluster);
                break;
            case PostmasterPidOwner.Unknown:
                string file = Path.Combine(home.Cluster, PostmasterPidFile.Name);
                throw new StartupException(
                    ExitCode.NoPostgres,
                    $"{file} names process {stale.Pid}, which may be the server of this PostgreSQL cluster but cannot be inspected from here. "
                    + $"If that process is the server, stop it. Otherwise, delete the file.");
            default:
                break;
        }

        if (PostgresAddress.Of(stale) is { } left && left != address && !await left.HasListenerAsync(CancellationToken.None))
        {
            await left.ReleaseAsync(user);
        }
    }

    private string? DescribeFailure(ChildProcessResult result)
    {
        string log = File.Exists(home.StartLog) ? File.ReadAllText(home.StartLog) : "";
        using Postmaster? other = Postmaster.Find(home.Cluster);

        // Report a transient failure in two cases: another silo started PostgreSQL first, or the backends of a killed
        // postmaster still hold the shared memory. Those backends exit shortly.
        if (other is not null || log.Contains("shared memory", StringComparison.Ordinal))
        {
            return log.Trim();
        }

        throw new StartupException(
            ExitCode.NoPostgres,
            $"The private PostgreSQL {programs.Version} in {home.Folder} failed to start.\n{result.Output}\n{log}".Trim()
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

    private static async Task<bool> DiesWithinAsync(Postmaster postmaster, long from, TimeSpan timeout)
    {
        while (postmaster.IsAlive)
        {
            if (Stopwatch.GetElapsedTime(from) >= timeout)
            {
                return false;
            }

            await Task.Delay(PollInterval);
        }

        return true;
    }

    /// <summary>
    /// Runs <c>pg_ctl start</c> in a separate process session, so that a signal to the silo's process group does not
    /// kill <c>pg_ctl</c>. Killing <c>pg_ctl</c> would orphan the new PostgreSQL process. The silo cannot find that
    /// process until the process has written its pid file.
    /// </summary>
    private Task<ChildProcessResult> StartServerAsync(string[] arguments)
    {
        ProcessStartInfo start = user.Command(programs.PgCtl, arguments, home.Folder);
        if (OperatingSystem.IsLinux())
        {
            _processes.HoldBy(start);
            start.ArgumentList.Insert(0, start.FileName);
            // The setsid program is part of util-linux, like setpriv. It calls exec, so the process ID is preserved.
            start.FileName = "setsid";
        }

        return ChildProcessRunner.RunAsync(start, CancellationToken.None, leavesServer: true);
    }

    private Task<ChildProcessResult> RunPgCtlAsync(string[] arguments, CancellationToken cancellationToken) =>
        ChildProcessRunner.RunAsync(user.Command(programs.PgCtl, arguments, home.Folder), cancellationToken);
}
