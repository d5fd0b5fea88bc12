namespace Coordinator.Grains;

/// <summary>
/// Compares this machine's wall clock with another one. No decision of a group hangs on wall clocks; but the times in logs,
/// the validity of certificates, and where a restored group begins, do.
/// </summary>
internal static class ClockOffset
{
    /// <summary>Machines whose clocks are kept right differ by milliseconds.</summary>
    public static readonly TimeSpan Alarm = TimeSpan.FromSeconds(1);

    /// <summary>
    /// By how much the other clock is certainly ahead. However long the answer took, it says nothing against a clock that
    /// read a moment between the question and the answer.
    /// </summary>
    public static TimeSpan AtLeast(DateTimeOffset asked, DateTimeOffset told, DateTimeOffset answered) =>
        told < asked ? told - asked
        : told > answered ? told - answered
        : TimeSpan.Zero;

    public static bool IsAlarming(TimeSpan? offset) => offset?.Duration() >= Alarm;
}
