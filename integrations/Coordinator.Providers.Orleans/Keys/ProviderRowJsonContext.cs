using System.Text.Json;
using System.Text.Json.Serialization;
using Coordinator.Providers.Orleans.Clustering;
using Coordinator.Providers.Orleans.GrainDirectory;
using Coordinator.Providers.Orleans.Reminders;

namespace Coordinator.Providers.Orleans.Keys;

/// <summary>
/// Serializes stored values as human-readable JSON. Silos of different versions must be able to read each other's
/// values.
/// </summary>
[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Web, UseStringEnumConverter = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
[JsonSerializable(typeof(MembershipEntryRow))]
[JsonSerializable(typeof(ReminderRow))]
[JsonSerializable(typeof(GrainActivationRow))]
internal sealed partial class ProviderRowJsonContext : JsonSerializerContext
{
    public const string ContentType = "application/json";

    /// <summary>Returns a time as UTC. Orleans uses UTC even when the kind is unspecified.</summary>
    public static System.DateTime Utc(System.DateTime time) => time.Kind == DateTimeKind.Local
        ? time.ToUniversalTime()
        : System.DateTime.SpecifyKind(time, DateTimeKind.Utc);
}
