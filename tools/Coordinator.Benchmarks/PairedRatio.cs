using System.Globalization;

namespace Coordinator.Benchmarks;

/// <summary>The ratio of two subjects that were measured in the same rounds, and its uncertainty.</summary>
/// <param name="Mean">The geometric mean of the rounds' ratios.</param>
/// <param name="StandardError">The standard error of the mean, or null if there was only one round.</param>
internal readonly record struct PairedRatio(double Mean, double? StandardError)
{
    public static PairedRatio Of(IEnumerable<double> subject, IEnumerable<double> baseline)
    {
        double[] logarithms = [.. subject.Zip(baseline, (own, other) => Math.Log(own / other))];
        double average = logarithms.Average();
        double mean = Math.Exp(average);
        if (logarithms.Length == 1)
            return new PairedRatio(mean, StandardError: null);

        double variance = logarithms.Sum(logarithm => Math.Pow(logarithm - average, 2)) / (logarithms.Length - 1);
        return new PairedRatio(mean, mean * Math.Sqrt(variance / logarithms.Length));
    }

    public override string ToString() => StandardError is { } error
        ? string.Create(CultureInfo.InvariantCulture, $"{Mean:F2} (standard error {error:F2})")
        : string.Create(CultureInfo.InvariantCulture, $"{Mean:F2} (one round, uncertainty unknown)");
}
