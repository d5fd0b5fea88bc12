namespace Coordinator.Benchmarks.Compare;

/// <summary>The operation counts and latencies of one measurement.</summary>
internal sealed record MeasurementSample(double Completed, double Failed, double Seconds, double P50Ms, double P99Ms, double P999Ms);
