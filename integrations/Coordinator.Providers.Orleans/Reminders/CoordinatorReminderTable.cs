using System.Text;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Client.Telemetry;
using Coordinator.Providers.Orleans.Keys;
using Coordinator.Providers.Orleans.Settings;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Reminders;

/// <summary>
/// The Orleans reminder table of one service. Keys are ordered by grain hash code, which Orleans uses to partition
/// reminders among silos. A silo therefore reads only the keys in its own hash range, plus at most one page of keys
/// after it.
/// </summary>
internal sealed class CoordinatorReminderTable(CoordinatorClient client, OrleansKeyLayout application) : IReminderTable
{
    // A hash range can contain a few reminders or all of them. The page size starts small and doubles, so that the data
    // read past the end of the range stays proportional to the size of the range.
    private const int FirstPage = 50;
    private const int LargestPage = 1000;

    private static readonly UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);

    // Limits concurrent range reads, because Orleans reads dozens of hash ranges at once. Together, the responses could
    // exceed the server's send buffer for the connection, and the server would treat the client as unresponsive.
    private static readonly SemaphoreSlim Readers = new(8);

    private readonly CoordinatorConfiguration _configuration = client.Configuration;
    private readonly string _table = application.Reminders;

    public async Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken)
    {
        ConfigSnapshot rows = await client.QueueAsync(
            () => _configuration.SnapshotAsync(KeysOf(grainId), cancellationToken: cancellationToken), cancellationToken).ConfigureAwait(false);
        return new ReminderTableData(rows.Entries.Select(Read));
    }

    /// <summary>
    /// Reads the reminders whose hash codes are greater than <paramref name="begin"/> and at most
    /// <paramref name="end"/>. The range wraps around after the highest hash code.
    /// </summary>
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        RequestTracing.Suppress();
        List<ReminderEntry> reminders = [];
        await Readers.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (begin < end)
            {
                await ReadAsync(Behind(begin), Behind(end), reminders, cancellationToken).ConfigureAwait(false);
            }
            else
            {
                await ReadAsync(Behind(begin), Behind(uint.MaxValue), reminders, cancellationToken).ConfigureAwait(false);
                await ReadAsync(_table, Behind(end), reminders, cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            Readers.Release();
        }
        return new ReminderTableData(reminders);
    }

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken) =>
        await client.QueueAsync(
            () => _configuration.GetAsync(KeyOf(grainId, reminderName), cancellationToken: cancellationToken), cancellationToken)
            .ConfigureAwait(false) is { } entry
            ? Read(entry)
            : null;

    /// <summary>Writes a reminder unconditionally, as Orleans expects.</summary>
    /// <returns>The new ETag of the reminder.</returns>
    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        // Reject a name with invalid UTF-16, which would not survive the round trip.
        StrictUtf8.GetByteCount(entry.ReminderName);
        ConfigRevision put = await client.QueueAsync(
            () => _configuration.PutAsync(
                KeyOf(entry.GrainId, entry.ReminderName),
                JsonSerializer.SerializeToUtf8Bytes(ReminderRow.Of(entry), ProviderRowJsonContext.Default.ReminderRow),
                new() { ContentType = ProviderRowJsonContext.ContentType },
                cancellationToken),
            cancellationToken).ConfigureAwait(false);
        return ETagConverter.Of(put.Revision);
    }

    /// <summary>Removes a reminder.</summary>
    /// <returns><see langword="false"/> if it does not exist or has changed since it was read.</returns>
    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken)
    {
        if (!ETagConverter.TryParse(eTag, out long revision) || revision == 0)
            return false;
        try
        {
            return await client.QueueAsync(
                () => _configuration.DeleteAsync(KeyOf(grainId, reminderName), new() { ExpectedRevision = revision }, cancellationToken),
                cancellationToken).ConfigureAwait(false);
        }
        catch (ConditionFailedException)
        {
            return false;
        }
    }

    public Task TestOnlyClearTable(CancellationToken cancellationToken) =>
        _configuration.Transaction().Then(Step.DeletePrefix(_table)).ExecuteAsync(cancellationToken);

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, default);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, default);

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) => ReadRow(grainId, reminderName, default);

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, default);

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) => RemoveRow(grainId, reminderName, eTag, default);

    public Task TestOnlyClearTable() => TestOnlyClearTable(default);

    private static ReminderEntry Read(ConfigEntry entry) =>
        JsonSerializer.Deserialize(entry.Value.Span, ProviderRowJsonContext.Default.ReminderRow)!.ToEntry(entry.ModifyRevision);

    /// <summary>
    /// Adds the reminders whose keys are between <paramref name="after"/> and <paramref name="end"/> to
    /// <paramref name="reminders"/>.
    /// </summary>
    /// <param name="after">The exclusive start of the key range.</param>
    private async Task ReadAsync(string after, string end, List<ReminderEntry> reminders, CancellationToken cancellationToken)
    {
        int page = FirstPage;
        while (true)
        {
            int read = 0;
            try
            {
                await foreach (ConfigEntry entry in _configuration
                    .ListAsync(_table, new() { After = after, PageSize = page }, cancellationToken).Take(page).ConfigureAwait(false))
                {
                    if (string.CompareOrdinal(entry.Key, end) > 0)
                        return;
                    reminders.Add(Read(entry));
                    after = entry.Key;
                    read++;
                }
            }
            catch (RevisionCompactedException)
            {
                // The listing's revision was compacted in the meantime. Reminders need no consistent snapshot, so
                // continue from here at the current revision.
                continue;
            }
            if (read < page)
                return;
            page = Math.Min(page * 2, LargestPage);
        }
    }

    /// <summary>
    /// Returns a key that sorts after all keys of a hash code and before those of the next one, because '0' follows
    /// '/'.
    /// </summary>
    private string Behind(uint hash) => $"{_table}{hash:X8}0";

    private string KeysOf(GrainId grainId) => $"{_table}{grainId.GetUniformHashCode():X8}/{KeySegmentEncoder.Of(grainId.ToString())}/";

    private string KeyOf(GrainId grainId, string reminderName) => KeysOf(grainId) + KeySegmentEncoder.Of(reminderName);
}
