using System.Globalization;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Client.Telemetry;
using Coordinator.Providers.Orleans.Keys;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Clustering;

/// <summary>
/// The Orleans membership table, with one row for each silo and one row for the table version. Each change updates a
/// silo's row and the table version in one transaction. The transaction succeeds only if neither has changed since it
/// was read. The ETag of a row is the row's revision.
/// </summary>
/// <remarks>
/// A write with an unknown outcome throws instead of returning <see langword="false"/>. Orleans then reads the table
/// again to learn the outcome.
/// </remarks>
internal sealed class CoordinatorMembershipTable(CoordinatorClient client, OrleansKeyLayout application) : IMembershipTable
{
    private readonly CoordinatorConfiguration _configuration = client.Configuration;
    private readonly MembershipTableKeys _keys = new(application.Members);

    /// <summary>
    /// Does nothing, because an empty table needs no rows. This method deliberately does not contact the cluster. A
    /// failure here would stop the silo if the cluster is not reachable yet. In contrast, Orleans retries the table
    /// read that follows.
    /// </summary>
    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        _configuration.Transaction().Then(Step.DeletePrefix(application.MembersOf(clusterId))).ExecuteAsync(cancellationToken);

    /// <summary>
    /// Reads the whole table linearizably at one revision, because a silo must not act on an older table than other
    /// silos.
    /// </summary>
    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        RequestTracing.Suppress();
        ConfigSnapshot table = await _configuration.SnapshotAsync(_keys.Table, cancellationToken: cancellationToken).ConfigureAwait(false);
        TableVersion version = new(0, "0");
        Dictionary<string, DateTime> signs = [];
        List<Tuple<MembershipEntry, string>> rows = [];
        // Entries are in key order, so each silo's heartbeat key is read before its membership row, and the table
        // version is read last.
        foreach (ConfigEntry entry in table.Entries)
        {
            if (entry.Key.StartsWith(_keys.Heartbeats, StringComparison.Ordinal))
            {
                signs[entry.Key[_keys.Heartbeats.Length..]] =
                    DateTime.Parse(entry.GetString(), CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind);
            }
            else if (entry.Key.StartsWith(_keys.Rows, StringComparison.Ordinal))
            {
                DateTime lastSign = signs.GetValueOrDefault(entry.Key[_keys.Rows.Length..]);
                rows.Add(Tuple.Create(RowOf(entry).ToEntry(lastSign), ETagConverter.Of(entry.ModifyRevision)));
            }
            else if (entry.Key == _keys.Version)
            {
                version = new(int.Parse(entry.GetString(), CultureInfo.InvariantCulture), ETagConverter.Of(entry.ModifyRevision));
            }
        }
        return new MembershipTableData(rows, version);
    }

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        return table.TryGet(key) is { } row ? new MembershipTableData(row, table.Version) : new MembershipTableData(table.Version);
    }

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        WriteAsync(entry, Check.Missing(_keys.Row(entry.SiloAddress)), tableVersion, cancellationToken);

    public Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        ETagConverter.TryParse(etag, out long revision) && revision > 0
            ? WriteAsync(entry, Check.ModifyRevision(_keys.Row(entry.SiloAddress)).Is(revision), tableVersion, cancellationToken)
            : Task.FromResult(false);

    /// <summary>
    /// Writes a silo's heartbeat to a key that is separate from its membership row, so that the write never conflicts
    /// with other writers.
    /// </summary>
    public async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        RequestTracing.Suppress();
        await _configuration.Transaction()
            // Do not recreate the heartbeat of a row that was cleaned up.
            .If(Check.Exists(_keys.Row(entry.SiloAddress)))
            .Then(Step.Put(_keys.Heartbeat(entry.SiloAddress), ProviderRowJsonContext.Utc(entry.IAmAliveTime).ToString("O", CultureInfo.InvariantCulture)))
            .ExecuteAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Removes old membership entries, but only for dead silos. A silo that is joining or stopping might just be slow.
    /// </summary>
    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken)
    {
        RequestTracing.Suppress();
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        foreach ((MembershipEntry entry, string etag) in table.Members)
        {
            if (entry.Status != SiloStatus.Dead || LastChange(entry) >= beforeDate.UtcDateTime || !ETagConverter.TryParse(etag, out long revision))
                continue;
            string row = _keys.Row(entry.SiloAddress);
            await _configuration.Transaction()
                .If(Check.ModifyRevision(row).Is(revision))
                .Then(Step.Delete(row), Step.Delete(_keys.Heartbeat(entry.SiloAddress)))
                .ExecuteAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, default);

    public Task DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId, default);

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate, default);

    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key, default);

    public Task<MembershipTableData> ReadAll() => ReadAllAsync(default);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion, default);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion, default);

    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, default);

    internal static MembershipEntryRow RowOf(ConfigEntry entry) =>
        JsonSerializer.Deserialize(entry.Value.Span, ProviderRowJsonContext.Default.MembershipEntryRow)!;

    /// <summary>
    /// Returns the time of the silo's most recent event. The events are the silo's start, its last heartbeat and the
    /// last vote to declare it dead.
    /// </summary>
    private static DateTime LastChange(MembershipEntry entry) =>
        (entry.SuspectTimes ?? []).Select(vote => vote.Item2).Append(entry.StartTime).Append(entry.IAmAliveTime).Max();

    /// <summary>Writes a row and the table version atomically.</summary>
    /// <returns>
    /// <see langword="false"/> if the row or the version has changed since it was read, in which case nothing was
    /// written.
    /// </returns>
    private async Task<bool> WriteAsync(
        MembershipEntry entry, Check isAsItWas, TableVersion version, CancellationToken cancellationToken)
    {
        if (!ETagConverter.TryParse(version.VersionEtag, out long revision))
            return false;
        TransactionResult result = await _configuration.Transaction()
            .If(Check.ModifyRevision(_keys.Version).Is(revision), isAsItWas)
            .Then(
                Step.Put(_keys.Version, version.Version.ToString(CultureInfo.InvariantCulture)),
                Step.Put(
                    _keys.Row(entry.SiloAddress),
                    JsonSerializer.SerializeToUtf8Bytes(MembershipEntryRow.Of(entry), ProviderRowJsonContext.Default.MembershipEntryRow),
                    ProviderRowJsonContext.ContentType))
            .ExecuteAsync(cancellationToken).ConfigureAwait(false);
        return result.Succeeded;
    }
}
