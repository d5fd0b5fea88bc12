using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;
using Coordinator.InApplication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Upgrade;

/// <summary>
/// An application that competes for locks and reports every acquired lock and confirmed write on standard output. It
/// reads commands from standard input and stops when the input ends. Any error or lost lock ends the process.
/// </summary>
/// <remarks>
/// <see cref="EarlierVersionBuild"/> also compiles this file against the previous release. The file must therefore use
/// only the public API of that release, and no other file of the tests.
/// </remarks>
internal sealed class LoadProgram(CoordinatorClient client, string id, bool polls)
{
    private const string Counter = "mixed/counter";
    private const string Document = "mixed/document";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Runs the application.</summary>
    /// <param name="args">
    /// <c>ID client URL...</c>, <c>ID polling-client URL...</c>, or <c>ID instance CONNECTION_STRING CONNECTIONS
    /// DATA_FOLDER URL</c>. A polling client waits at most 2 s at a time for leadership.
    /// </param>
    public static async Task RunAsync(string[] args)
    {
        using IHost host = args is [_, "instance", var database, var connections, var folder, var url]
            ? BuildInstance(database, Enum.Parse<InstanceConnections>(connections), folder, url)
            : BuildClient(args[2..]);
        await host.StartAsync();
        await new LoadProgram(host.Services.GetRequiredService<CoordinatorClient>(), args[0], args[1] == "polling-client").RunAsync();
        await host.StopAsync();
    }

    private static WebApplication BuildInstance(string database, InstanceConnections connections, string folder, string url)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning).AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Trace);
        builder.Services.AddRouting().AddAuthorization();
        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = options.RequestTimeout = Timeout);
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", database)]);
        builder.AddCoordinator("shop", options => (options.Connections, options.DataFolder) = (connections, folder));

        WebApplication app = builder.Build();
        app.Urls.Add(url);
        app.MapCoordinator().AllowAnonymous();
        return app;
    }

    private static IHost BuildClient(string[] urls)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Trace);
        builder.Services.AddSingleton(services => new CoordinatorClient(new CoordinatorClientOptions
        {
            Endpoints = urls,
            SessionTtl = Timeout,
            RequestTimeout = Timeout,
            LoggerFactory = services.GetRequiredService<ILoggerFactory>(),
        }));
        return builder.Build();
    }

    private async Task RunAsync()
    {
        using CancellationTokenSource stopping = new();
        await using LockHandle own = await client.Locks.AcquireAsync($"mixed/own/{id}", Timeout);
        Task[] tasks = [WorkAsync(stopping.Token), LeadAsync(stopping.Token), Task.Run(ServeCommandsAsync)];
        await await Task.WhenAny(tasks);
        await stopping.CancelAsync();
        await Task.WhenAll(tasks);
        own.ThrowIfLost();
    }

    private async Task ServeCommandsAsync()
    {
        while (Console.ReadLine() is { } command)
        {
            try
            {
                if (command.Split(' ') is ["confirm", var level])
                    await client.Cluster.ConfirmUpgradeAsync(int.Parse(level, CultureInfo.InvariantCulture));
            }
            catch (CoordinatorException e) when (e.Code == ErrorCodes.MemberNotUpgraded)
            {
                // Ignore the rejection. The report below shows that the feature level is unchanged, and the test
                // retries the confirmation.
                await Console.Error.WriteLineAsync(e.Message);
            }
            GroupInfo group = await client.Cluster.DescribeAsync();
            Report($"level {group.FeatureLevel} {group.PossibleFeatureLevel} {group.CanGoBack}");
        }
    }

    /// <summary>
    /// Competes in a leader election. One process becomes the leader. The others keep waiting as candidates across
    /// server restarts and the confirmation of the upgrade.
    /// </summary>
    private async Task LeadAsync(CancellationToken stopping)
    {
        try
        {
            TimeSpan wait = polls ? TimeSpan.FromSeconds(2) : System.Threading.Timeout.InfiniteTimeSpan;
            LeadershipHandle? elected = null;
            while (elected is null)
                elected = await client.Elections.TryCampaignAsync("mixed/leader", id, wait, stopping);
            await using LeadershipHandle leadership = elected;
            Report($"leads");
            await HoldAsync(leadership, async () =>
                await Task.Delay(System.Threading.Timeout.Infinite, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing));
        }
        catch (OperationCanceledException e) when (e.CancellationToken == stopping)
        {
            // The process is stopping before it has become the leader.
        }
    }

    private async Task WorkAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            await IncrementAsync();
            await WriteThenReadAsync();
            await ReenterAsync();
            await CancelWaitAsync();
            await using (SemaphoreHandle permit = await client.Semaphores.AcquireAsync("mixed/permit", limit: 1, options: Timeout, cancellationToken: default))
                await HoldAsync(permit);
            Report($"round");
            await Task.Delay(Random.Shared.Next(200), CancellationToken.None);
        }
    }

    /// <summary>
    /// Increments a shared counter under a lock and reports the new value. If a write is lost or the lock has two
    /// holders, two processes report the same value.
    /// </summary>
    private async Task IncrementAsync()
    {
        await using LockHandle held = await client.Locks.AcquireAsync(Counter, Timeout);
        await HoldAsync(held, async () =>
        {
            long next = 1 + long.Parse((await client.Configuration.GetAsync(Counter))?.GetString() ?? "0", CultureInfo.InvariantCulture);
            await client.Configuration.PutAsync(Counter, next.ToString(CultureInfo.InvariantCulture));
            Report($"wrote {next}");
        });
    }

    private async Task WriteThenReadAsync()
    {
        await using ReaderWriterLockHandle held = await client.ReaderWriterLocks.AcquireUpgradeableReadLockAsync(Document, Timeout);
        await HoldAsync(held);
        await held.UpgradeAsync(Timeout);
        await HoldAsync(held);
        await held.DowngradeAsync();
        await HoldAsync(held);
    }

    private async Task ReenterAsync()
    {
        AcquireOptions reentrant = new() { Wait = Timeout, IsReentrant = true };
        await using ReaderWriterLockHandle outer = await client.ReaderWriterLocks.AcquireReadLockAsync(Document, reentrant);
        await HoldAsync(outer, async () => await (await client.ReaderWriterLocks.AcquireReadLockAsync(Document, reentrant)).DisposeAsync());
        await HoldAsync(outer);
    }

    /// <summary>
    /// Cancels an acquire request at a random time. If the cancellation wrongly left the lock held, every process would
    /// block.
    /// </summary>
    private async Task CancelWaitAsync()
    {
        using CancellationTokenSource soon = new(Random.Shared.Next(10));
        try
        {
            await using LockHandle held = await client.Locks.AcquireAsync(Counter, Timeout, soon.Token);
            await HoldAsync(held);
        }
        catch (OperationCanceledException e) when (e.CancellationToken == soon.Token)
        {
            // The request was canceled before the lock was granted.
        }
    }

    /// <summary>
    /// Runs the work and reports the interval during which the lock was held. The intervals of all processes are
    /// comparable, because they share the machine's monotonic clock.
    /// </summary>
    private static async Task HoldAsync(HoldingHandle held, Func<Task>? work = null)
    {
        long from = Stopwatch.GetTimestamp();
        await (work?.Invoke() ?? Task.Delay(2));
        long to = Stopwatch.GetTimestamp();
        held.ThrowIfLost();
        Report($"held {held.Name} {held is ReaderWriterLockHandle { IsShared: true }} {held.FencingToken} {from} {to}");
    }

    private static void Report(FormattableString line) => Console.WriteLine(FormattableString.Invariant(line));
}
