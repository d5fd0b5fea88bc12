using System.Globalization;
using Coordinator.Client;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;

namespace Coordinator.Tests.Guarantees;

/// <summary>
/// Checks the row "A client dies or is paused beyond its TTL" of docs/reference/guarantees.md, and that the paused
/// client's session does not expire early.
/// </summary>
internal static class FailedHolderScenario
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    /// <param name="successor">The client that takes over the holder's locks.</param>
    /// <param name="arguments">The arguments of <see cref="GuaranteesPrograms.Holder"/>, on separate lines.</param>
    /// <param name="isOwnSilo">Whether Orleans can terminate the holder when it resumes.</param>
    public static async Task RunAsync(CoordinatorClient successor, string arguments, bool isOwnSilo)
    {
        using UserProcess holder = UserProcess.Start(GuaranteesPrograms.Holder, arguments);
        long pausedToken = await ReadNumberAsync(holder);
        long validUntil = await ReadNumberAsync(holder);

        UnixSignals.Send(holder.Pid, UnixSignal.Stop);
        await using LockHandle afterPause = await successor.Locks.AcquireAsync(GuaranteesPrograms.PausedLock, WaitTimeout);
        Assert.InRange(DateTimeOffset.UtcNow.UtcTicks, validUntil, long.MaxValue);
        Assert.True(afterPause.FencingToken > pausedToken);
        holder.Write(isOwnSilo ? "continue\nexit" : "continue");
        UnixSignals.Send(holder.Pid, UnixSignal.Continue);
        if (!isOwnSilo)
        {
            Assert.Equal("lost", await holder.ReadAsync());
            await KillAsync(holder, successor, GuaranteesPrograms.KilledLock);
            return;
        }

        // The input ends the program if Orleans does not.
        await holder.FollowAsync(line => Assert.NotEqual("held", line)).WaitAsync(WaitTimeout);
        await afterPause.ReleaseAsync();
        using UserProcess restarted = UserProcess.Start(GuaranteesPrograms.Holder, arguments);
        await KillAsync(restarted, successor, GuaranteesPrograms.PausedLock);
    }

    private static async Task KillAsync(UserProcess holder, CoordinatorClient successor, string name)
    {
        long killedToken = await ReadNumberAsync(holder);
        UnixSignals.Send(holder.Pid, UnixSignal.Kill);
        await using LockHandle afterKill = await successor.Locks.AcquireAsync(name, WaitTimeout);
        Assert.True(afterKill.FencingToken > killedToken);
    }

    private static async Task<long> ReadNumberAsync(UserProcess holder) => long.Parse(await holder.ReadAsync(), CultureInfo.InvariantCulture);
}
