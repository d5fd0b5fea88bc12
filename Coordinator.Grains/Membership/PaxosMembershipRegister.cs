using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using Coordinator.Replica.Hosting.Registers;
using Copy = Coordinator.Replica.Hosting.Registers.PaxosRegisterAcceptor<Coordinator.Grains.Membership.MembershipRegisterContent>;

namespace Coordinator.Grains.Membership;

/// <summary>
/// Stores the Orleans membership in a majority of the peer databases. This type performs the I/O of
/// <see cref="PaxosRegisterProposer{T}"/>, and is thread-safe.
/// </summary>
/// <remarks>
/// A copy is a row of <c>grain_state</c>, because a new table would prevent <c>pg_restore --clean</c> of an earlier
/// dump. Invariant: a copy changes only by a durable compare-and-swap.
/// </remarks>
internal sealed class PaxosMembershipRegister(IReadOnlyList<MembershipDatabase> databases, string cluster)
{
    private const string Durably = "RETURNING set_config('synchronous_commit', 'on', true)";

    private static readonly TimeSpan ContentionTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, Copy> _copies = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, IReadOnlyDictionary<string, DateTime>> _heartbeats = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, (byte[] Payload, Copy? Copy)> _parsed = new(StringComparer.Ordinal);
    private volatile PaxosRegisterValue<MembershipRegisterContent>? _recent;

    /// <summary>A recently read or written membership, or <see langword="null"/> if there is none.</summary>
    public PaxosRegisterValue<MembershipRegisterContent>? Recent => _recent;

    /// <summary>The IDs of the copies in the databases that currently respond, by database name.</summary>
    public Dictionary<string, Guid> AvailableCopies =>
        databases.Where(one => one.Problem is null && _copies.TryGetValue(one.Name, out Copy? copy) && copy.FindCloneSource(one.Name) is null)
            .ToDictionary(one => one.Name, one => _copies[one.Name].Id);

    /// <summary>Describes the databases that do not respond or are not used.</summary>
    public string Problems =>
        string.Concat(databases.Select(one => (one.Problem ?? FindRejection(one.Name)) is { } problem ? $" Database {one.Name}: {problem.TrimEnd('.')}." : ""));

    /// <summary>Returns why a database is not the one that the cluster knows by its name, or null.</summary>
    public string? FindRejection(string database)
    {
        if (!_copies.TryGetValue(database, out Copy? copy))
            return null;

        if (copy.FindCloneSource(database) is { } source)
            return $"It contains the data of database {source}. Correct {Option()}, or empty the database if it is a clone.";
        if (_recent is { } recent && copy.IsReplaced(database, recent.Voters))
            return $"The cluster uses another database under this name. Stop this server if it was replaced, or correct {Option()}.";

        return null;

        string Option() => $"Coordinator:Orleans:Databases:{database}";
    }

    /// <summary>Returns whether the database was last seen with a copy that counts toward the quorum.</summary>
    public bool IsVoter(MembershipDatabase database) =>
        _copies.TryGetValue(database.Name, out Copy? copy) && _recent?.Voters.Contains(copy.Id) == true && copy.FindCloneSource(database.Name) is null;

    /// <summary>Returns the silo's latest heartbeat that a read has found in any database.</summary>
    public DateTime HeartbeatOf(string silo) => _heartbeats.Values.Select(known => known.GetValueOrDefault(silo)).DefaultIfEmpty().Max();

    /// <summary>Returns whether any database that responds contains a membership, even an unfinished one.</summary>
    public async Task<bool> ExistsAsync() =>
        await MembershipDatabase.EachAsync(databases, one => ReadAndApplyAsync(one, copy => copy, heartbeat: null))
            .AnyAsync(one => one.Result?.Value?.Content.IsPlaceholder == false);

    /// <summary>Reads or changes the register.</summary>
    /// <param name="change">Returns the new content, or its argument for a read. It can run several times.</param>
    /// <param name="voters">The voters to change to, or <see langword="null"/> to keep the voters.</param>
    /// <exception cref="IOException">No quorum confirmed the operation. A change may still take effect.</exception>
    public Task<MembershipRegisterContent> ChangeAsync(
        Func<MembershipRegisterContent?, MembershipRegisterContent?> change, IReadOnlyDictionary<string, Guid>? voters, CancellationToken cancellationToken) =>
        RunAsync(change, voters, heartbeat: null, cancellationToken);

    /// <summary>Reads the register. The same statements store a silo's heartbeat in a majority of the voters.</summary>
    /// <exception cref="IOException">No quorum confirmed the operation.</exception>
    public async Task<MembershipRegisterContent> RenewAndReadAsync(SiloMembershipRow heartbeat, CancellationToken cancellationToken)
    {
        while (true)
        {
            PaxosRegisterVoters? before = _recent?.Voters;
            MembershipRegisterContent read = await RunAsync(known => known, voters: null, heartbeat, cancellationToken);

            // A voter that this read has only just revealed may have counted without storing the heartbeat.
            if (_recent is not { Voters: var voters } || voters.Current.Values.All(copy => before?.Contains(copy) == true))
                return read;
        }
    }

    private async Task<MembershipRegisterContent> RunAsync(
        Func<MembershipRegisterContent?, MembershipRegisterContent?> change, IReadOnlyDictionary<string, Guid>? voters, SiloMembershipRow? heartbeat,
        CancellationToken cancellationToken)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            PaxosRegisterProposer<MembershipRegisterContent> attempt = new(databases.Count, Guid.NewGuid(), change, voters);
            while (attempt.IsRunning)
                await RunPhaseAsync(attempt, heartbeat).WaitAsync(cancellationToken);
            if (attempt is { Phase: PaxosRegisterPhase.Succeeded, Value: { } value })
                return value.Content.IsPlaceholder ? value.Content : (_recent = value).Content;
            TimeSpan elapsed = Stopwatch.GetElapsedTime(startedAt);
            if (attempt.Phase != PaxosRegisterPhase.Preempted)
            {
                throw new IOException("A majority of the databases that store the server membership is unavailable." + (Problems is { Length: > 0 } problems
                    ? problems
                    : " All configured databases respond, so the majority was emptied or is missing from Coordinator:Orleans:Databases. "
                        + "If those databases are lost, recover from the lost quorum with 'coordctl recover plan'."));
            }
            if (elapsed > ContentionTimeout)
                throw new IOException("The server membership could not be updated, because other servers kept changing it.");
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Clamp(elapsed.TotalMilliseconds, 10, 500) * Random.Shared.NextDouble()), cancellationToken);
        }
    }

    private async Task RunPhaseAsync(PaxosRegisterProposer<MembershipRegisterContent> attempt, SiloMembershipRow? heartbeat)
    {
        (PaxosRegisterPhase phase, Func<Copy, Copy> request) = (attempt.Phase, attempt.Request);
        await foreach ((MembershipDatabase database, Copy? copy) in MembershipDatabase.EachAsync(databases, one => ReadAndApplyAsync(one, request, heartbeat)))
        {
            attempt.Receive(database.Name, copy);
            if (attempt.Phase != phase)
                return;
        }
    }

    /// <summary>Applies a request, and returns only after a voter has also stored the heartbeat.</summary>
    private async Task<Copy?> ReadAndApplyAsync(MembershipDatabase database, Func<Copy, Copy> request, SiloMembershipRow? heartbeat)
    {
        StoredMembershipCopy stored = heartbeat is not null && IsVoter(database)
            ? await StoredMembershipCopy.RenewAndReadAsync(database, cluster, heartbeat)
            : await StoredMembershipCopy.ReadAsync(database, cluster);
        Copy? copy = await ApplyAsync(database, request, stored);

        if (heartbeat is not null && !stored.IsRenewed && IsVoter(database))
            await AdoNetMembershipTableSealer.WriteHeartbeatAsync(database, cluster, heartbeat, _recent!.Content, isVoter: true);
        return copy;
    }

    /// <returns>The copy after the request, or null if the database is a clone.</returns>
    private async Task<Copy?> ApplyAsync(MembershipDatabase database, Func<Copy, Copy> request, StoredMembershipCopy stored)
    {
        while (true)
        {
            _heartbeats[database.Name] = stored.Heartbeats;
            Copy? before = ParseUnlessKnown(database, stored.Payload);

            // A clone has its source's ID but not its source's later promises, so it must not respond in that name.
            if (before?.FindCloneSource(database.Name) is not null)
            {
                _copies[database.Name] = before;
                return null;
            }

            Copy after = request(before ?? new Copy(Guid.NewGuid()));
            if (ReferenceEquals(before, after) || await TryReplaceAsync(database, stored.Payload, after))
            {
                _copies[database.Name] = after;
                return after;
            }

            stored = await StoredMembershipCopy.ReadAsync(database, cluster);
        }
    }

    private async Task<bool> TryReplaceAsync(MembershipDatabase database, byte[] stored, Copy copy) => await database.ExecuteAsync(
        // A copy that was read before the database was emptied must not be inserted again under its old ID.
        stored.Length > 0
            ? $"UPDATE coordinator_orleans.grain_state SET payload = $2, version = version + 1 WHERE {StoredMembershipCopy.RowSql} AND payload = $3 {Durably}"
            : $"""
            INSERT INTO coordinator_orleans.grain_state AS s VALUES ($1, 'coordinator.membership', 0, 0, '', $2, 1)
            ON CONFLICT (service, grain_type, key0, key1, key_text) DO UPDATE SET payload = $2 WHERE coalesce(s.payload, '') = $3 {Durably}
            """,
        cluster, JsonSerializer.SerializeToUtf8Bytes(copy, MembershipJsonContext.Default.Copy), stored) == 1;

    /// <summary>Each heartbeat reads the copies, which rarely change.</summary>
    private Copy? ParseUnlessKnown(MembershipDatabase database, byte[] stored)
    {
        if (!_parsed.TryGetValue(database.Name, out (byte[] Payload, Copy? Copy) known) || !known.Payload.SequenceEqual(stored))
            _parsed[database.Name] = known = (stored, Parse(stored));
        return known.Copy;
    }

    private static Copy? Parse(byte[] stored)
    {
        try
        {
            return stored.Length == 0 ? null : JsonSerializer.Deserialize(stored, MembershipJsonContext.Default.Copy);
        }
        catch (JsonException e)
        {
            throw new IOException("Its copy of the server membership is damaged. Replace the database.", e);
        }
    }
}
