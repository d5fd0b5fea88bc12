using System.Globalization;

namespace Coordinator.Contracts;

/// <summary>The description of a grace period that errors, events, health checks and <c>coordctl</c> share.</summary>
internal static class GracePeriodText
{
    internal const string Remedy = "If all former holders have stopped, run coordctl end-hold-back --former-holders-stopped. "
        + "If Coordinator runs inside an application, add --database with its connection string.";

    /// <summary>Describes which grants are delayed, until when, and how to end the delay.</summary>
    /// <param name="locksUntil">The end of the period for sessions' grants, or <see langword="null"/>.</param>
    /// <param name="leasesUntil">The end of the period for leases, or <see langword="null"/>.</param>
    /// <param name="longTtlsUntil">The end for the requests whose own TTL delays them, if there are any.</param>
    /// <param name="format">Formats a time. The default format uses UTC.</param>
    /// <returns>The description, or <see langword="null"/> if no grant is delayed.</returns>
    public static string? Of(
        DateTimeOffset? locksUntil, DateTimeOffset? leasesUntil, DateTimeOffset? longTtlsUntil = null, Func<DateTimeOffset, string>? format = null)
    {
        format ??= time => time.ToString("u", CultureInfo.InvariantCulture);
        string? delayed = (locksUntil, leasesUntil) switch
        {
            ({ } locks, { } leases) when locks == leases => $"No locks or leases are granted until {format(locks)}",
            ({ } locks, { } leases) => $"No locks are granted until {format(locks)}, and no leases until {format(leases)}",
            ({ } locks, null) => $"No locks are granted until {format(locks)}",
            (null, { } leases) => $"No leases are granted until {format(leases)}",
            _ => null,
        };
        string common = delayed is null
            ? ""
            : $"{delayed}, the end of the grace period after a restore, or a failover or restart of the database. ";
        string individual = longTtlsUntil is not { } longTtls
            ? ""
            : $"Requests with a long TTL are delayed until {format(longTtls)} at most, because the database might have lost a grant with that TTL. ";
        return common.Length + individual.Length == 0 ? null : common + individual + Remedy;
    }
}
