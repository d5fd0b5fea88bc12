using Coordinator.Contracts;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>
/// Writes and interprets the label of a fenced grain's lock. The label names the holder's Orleans service, because
/// the lock's name does not.
/// </summary>
internal static class GrainLockLabel
{
    private const string Prefix = "service \"";
    private const string Separator = "\", ";
    private const int MaxServiceLength = 100;

    public static string Of(GrainAddress address, string serviceId)
    {
        string service = $"{Prefix}{Printable(serviceId)}{Separator}";
        string label = $"{service}{address}";
        // The address contains the grain's key, which can be any text.
        return ResourceName.LabelProblem(label) is null ? label : $"{service}{address.SiloAddress} {address.ActivationId}";
    }

    /// <summary>Returns the remedy if the lock's holder belongs to another service, and otherwise null.</summary>
    public static string? ExplainConflict(HoldingDescription? held, string serviceId)
    {
        if (held is not { Holders: [var holder, ..] } || ServiceIn(holder.Label) is not { } other || other == Printable(serviceId))
            return null;

        return $"The holder belongs to the service \"{other}\", and this silo to \"{Printable(serviceId)}\". Services that share a Coordinator "
            + "also share the locks of their fenced grains. Give the grains different keys, or override FenceName.";
    }

    public static bool NamesService(string label) => ServiceIn(label) is not null;

    /// <summary>Returns null for the label of a holder that is not a grain.</summary>
    private static string? ServiceIn(string label)
    {
        int end = label.IndexOf(Separator, StringComparison.Ordinal);
        return label.StartsWith(Prefix, StringComparison.Ordinal) && end >= Prefix.Length ? label[Prefix.Length..end] : null;
    }

    private static string Printable(string serviceId) =>
        string.Concat(serviceId.Take(MaxServiceLength).Select(c => char.IsControl(c) || char.IsSurrogate(c) || c == '"' ? '_' : c));
}
