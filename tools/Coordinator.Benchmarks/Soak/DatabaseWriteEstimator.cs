namespace Coordinator.Benchmarks.Soak;

/// <summary>Extrapolates what each database writes in a day of idling and for a million locks.</summary>
internal static class DatabaseWriteEstimator
{
    // Enough locks to cause a snapshot. A smaller sample would either omit that cost or multiply it.
    private const int Locks = 50_000;

    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(1);

    public static async Task PrintIdleAsync(SoakDeployment deployment, CancellationToken stopped)
    {
        await Task.Delay(SettleTime, stopped);
        await PrintAsync("A day in which two instances each hold one lock", TimeSpan.FromDays(1) / IdleTime, deployment, () => Task.Delay(IdleTime, stopped));
    }

    public static async Task PrintLocksAsync(SoakDeployment deployment, CancellationToken stopped)
    {
        foreach (int workers in new[] { 1, 100 })
        {
            await PrintAsync(
                $"A million locks, {workers} at a time", 1e6 / Locks, deployment,
                () => deployment.Instances[^1].RequestAsync($"locks {workers} {Locks / workers}").WaitAsync(stopped));
        }
    }

    private static async Task PrintAsync(string title, double factor, SoakDeployment deployment, Func<Task> work)
    {
        DatabaseUsage before = await DatabaseUsage.ReadAsync(deployment.Databases, CancellationToken.None);
        await work();
        DatabaseUsage after = await DatabaseUsage.ReadAsync(deployment.Databases, CancellationToken.None);
        Console.WriteLine($"{title}: {(after.WriteTransactions - before.WriteTransactions) * factor:N0} write transactions and "
            + $"{(after.WalBytes - before.WalBytes) * factor / (1 << 20):N0} MiB of WAL in each database.");
    }
}
