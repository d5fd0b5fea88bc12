using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// Changes the switches, type mappings and session settings that an application owns (docs/internals/dependencies.md).
/// </summary>
internal static class ChangedNpgsqlDefaults
{
    private static readonly string[] Switches =
    [
        "EnableLegacyTimestampBehavior", "DisableDateTimeInfinityConversions", "EnableStoredProcedureCompatMode",
        "EnableLegacyCaseInsensitiveDbParameters", "EnableAssertions",
    ];

    private static readonly string[] Settings =
    [
        "TimeZone = 'America/St_Johns'", "DateStyle = 'German, DMY'", "IntervalStyle = sql_standard", "extra_float_digits = -5",
        "bytea_output = 'escape'", "standard_conforming_strings = off", "array_nulls = off", "transform_null_equals = on",
        "quote_all_identifiers = on", "search_path = shop, public", "default_transaction_isolation = 'serializable'",
    ];

    /// <summary>
    /// The changes for a whole test run: none if null, <c>all</c>, or <c>keep-rewriting</c> for Entity Framework Core.
    /// </summary>
    public static string? ModeOfRun { get; } = Environment.GetEnvironmentVariable("COORDINATOR_CHANGED_NPGSQL");

    public static void ApplyModeOfRun()
    {
        if (ModeOfRun is not null)
            ApplyToProcess(rewritesSql: ModeOfRun == "keep-rewriting");
    }

    /// <summary>Changes this process permanently. Call this method before any other use of Npgsql.</summary>
    public static void ApplyToProcess(bool rewritesSql)
    {
        Environment.SetEnvironmentVariable("TZ", "Asia/Kathmandu");
        TimeZoneInfo.ClearCachedData();
        Assert.Equal(new TimeSpan(5, 45, 0), TimeZoneInfo.Local.BaseUtcOffset);
        AppContext.SetSwitch("Npgsql.EnableSqlRewriting", rewritesSql);
        foreach (string name in Switches)
            AppContext.SetSwitch($"Npgsql.{name}", true);
#pragma warning disable CS0618 // Applications still use the global type mapper.
        NpgsqlConnection.GlobalTypeMapper.UseNodaTime().EnableDynamicJson().EnableRecordsAsTuples().EnableUnmappedTypes()
            .MapEnum<DayOfWeek>().MapComposite<Version>();
#pragma warning restore CS0618
    }

    public static Task ApplyToDatabaseAsync(PostgresServer server, string database) =>
        server.ExecuteAsync($"DO $$ BEGIN {string.Concat(Settings.Select(setting => $"ALTER DATABASE {database} SET {setting};"))} END $$");
}
