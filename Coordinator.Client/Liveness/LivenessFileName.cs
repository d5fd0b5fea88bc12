using System.Globalization;
using Coordinator.Contracts;

namespace Coordinator.Client.Liveness;

/// <summary>Formats and parses the name of a session's <see cref="LivenessFile"/>.</summary>
internal static class LivenessFileName
{
    public static string PrefixOf(Guid cluster) => $"session.{cluster:N}.";

    public static string Of(Guid cluster, int group, byte[] nonce) =>
        string.Create(CultureInfo.InvariantCulture, $"{PrefixOf(cluster)}{group}.{Convert.ToHexString(nonce)}");

    /// <summary>Returns the session that a name identifies, or null if the name is not valid.</summary>
    public static (int Group, byte[] Nonce)? Parse(string name) =>
        name.Split('.') is [_, _, var number, { Length: 2 * CommandRules.NonceBytes } nonce] && nonce.All(char.IsAsciiHexDigit)
        && int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int group)
            ? (group, Convert.FromHexString(nonce))
            : null;
}
