namespace Coordinator.Tests.Postgres;

internal static class StoredEntries
{
    /// <summary>Gives each entry a row of its own in the table <c>log</c>, where a test can change it.</summary>
    public const string Unpack =
        "INSERT INTO coordinator.log SELECT * FROM coordinator.log_entry ON CONFLICT DO NOTHING; DELETE FROM coordinator.log_batch;";
}
