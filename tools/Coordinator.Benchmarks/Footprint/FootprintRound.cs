namespace Coordinator.Benchmarks.Footprint;

/// <summary>The results of one <see cref="FootprintDeployment"/> in one round.</summary>
/// <param name="PrivateBytes">The private memory of each instance before the load.</param>
/// <param name="PeakConnections">The database connections of each instance under load.</param>
/// <param name="LocksPerSecond">The throughput of each instance.</param>
/// <param name="Handover">The longest lock request of the second instance while the first one stops.</param>
/// <param name="AfterStop">The time from process start to the first lock, after all instances have stopped.</param>
/// <param name="StartCpu">The CPU time of that start.</param>
/// <param name="AfterKill">The time from process start to the first lock, after the only instance was killed.</param>
internal sealed record FootprintRound(
    long[] PrivateBytes, int[] PeakConnections, double[] LocksPerSecond, TimeSpan Handover, TimeSpan AfterStop, TimeSpan StartCpu, TimeSpan AfterKill);
