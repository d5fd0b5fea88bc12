using Coordinator.Providers.Orleans.Keys;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Reminders;

/// <summary>The stored form of a reminder.</summary>
internal sealed record ReminderRow(string Grain, string Name, DateTime StartAt, TimeSpan Period)
{
    public static ReminderRow Of(ReminderEntry entry) =>
        new(entry.GrainId.ToString(), entry.ReminderName, ProviderRowJsonContext.Utc(entry.StartAt), entry.Period);

    public ReminderEntry ToEntry(long revision) => new()
    {
        GrainId = GrainId.Parse(Grain, provider: null),
        ReminderName = Name,
        StartAt = StartAt,
        Period = Period,
        ETag = ETagConverter.Of(revision),
    };
}
