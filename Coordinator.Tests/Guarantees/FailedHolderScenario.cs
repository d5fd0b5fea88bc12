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
    public static async Task RunAsync(CoordinatorClient successor, string arguments)
    {
        using UserProcess holder = UserProcess.Start(GuaranteesPrograms.Holder, arguments);
        long pausedToken = await ReadNumberAsync(holder);
        long validUntil = await ReadNumberAsync(holder);

        UnixSignals.Send(holder.Pid, UnixSignal.Stop);
        await using LockHandle afterPause = await successor.Locks.AcquireAsync(GuaranteesPrograms.PausedLock, WaitTimeout);
        Assert.InRange(DateTimeOffset.UtcNow.UtcTicks, validUntil, long.MaxValue);
        Assert.True(afterPause.FencingToken > pausedToken);
        holder.Write("continue");
        UnixSignals.Send(holder.Pid, UnixSignal.Continue);
        Assert.Equal("lost", await holder.ReadAsync());

        long killedToken = await ReadNumberAsync(holder);
        UnixSignals.Send(holder.Pid, UnixSignal.Kill);
        await using LockHandle afterKill = await successor.Locks.AcquireAsync(GuaranteesPrograms.KilledLock, WaitTimeout);
        Assert.True(afterKill.FencingToken > killedToken);
    }

    private static async Task<long> ReadNumberAsync(UserProcess holder) => long.Parse(await holder.ReadAsync(), CultureInfo.InvariantCulture);
}
