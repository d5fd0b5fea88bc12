using Coordinator.Providers.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Integrations.OrleansProviders;

/// <summary>
/// Tests the contracts of the Orleans membership table, reminder table and grain directory. The silos are built but
/// never started.
/// </summary>
[Trait("Category", "Slow")]
public sealed class OrleansTablesInCoordinatorTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IAsyncLifetime
{
    private static readonly DateTime Noon = new(2026, 5, 4, 12, 0, 0, DateTimeKind.Utc);

    private readonly List<IHost> _silos = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (IHost silo in _silos)
            await ((IAsyncDisposable)silo).DisposeAsync();
    }

    [Fact]
    public async Task A_membership_row_is_written_only_with_the_current_table_version_and_etag()
    {
        IMembershipTable table = Table("shop", "blue");
        MembershipTableData empty = await table.ReadAllAsync(default);
        MembershipEntry entry = Silo(1);

        Assert.True(await table.InsertRowAsync(entry, empty.Version.Next(), default));
        Assert.False(await table.InsertRowAsync(Silo(2), empty.Version.Next(), default));
        MembershipTableData read = await table.ReadAllAsync(default);
        Assert.False(await table.InsertRowAsync(entry, read.Version.Next(), default));

        string etag = Assert.Single(read.Members).Item2;
        entry.Status = SiloStatus.Active;
        Assert.False(await table.UpdateRowAsync(entry, etag, empty.Version.Next(), default));
        Assert.False(await table.UpdateRowAsync(entry, "0", read.Version.Next(), default));
        Assert.True(await table.UpdateRowAsync(entry, etag, read.Version.Next(), default));
        MembershipTableData written = await table.ReadRowAsync(entry.SiloAddress, default);
        Assert.False(await table.UpdateRowAsync(entry, etag, written.Version.Next(), default));
        Assert.Equal((2, SiloStatus.Active), (written.Version.Version, written.Members[0].Item1.Status));
    }

    [Fact]
    public async Task UpdateIAmAlive_does_not_change_the_table_version_or_etag()
    {
        IMembershipTable table = Table("shop", "green");
        MembershipEntry entry = Silo(1);
        entry.SuspectTimes = [Tuple.Create(Silo(2).SiloAddress, Noon)];
        await InsertAsync(table, entry);
        MembershipTableData before = await table.ReadAllAsync(default);

        entry.IAmAliveTime = Noon.AddHours(1);
        await table.UpdateIAmAliveAsync(entry, default);
        await table.UpdateIAmAliveAsync(Silo(3), default);

        MembershipTableData after = await table.ReadAllAsync(default);
        Assert.Equal((before.Version, before.Members[0].Item2), (after.Version, after.Members[0].Item2));
        Assert.Equal(entry.ToFullString(), Assert.Single(after.Members).Item1.ToFullString());
        // Expect three keys: the table version, the membership row and the row's IAmAlive time.
        Assert.Equal(3, await CountAsync("shop/clusters/green/"));
    }

    [Fact]
    public async Task Cleanup_removes_only_silos_that_have_been_dead_since_the_cutoff_time()
    {
        IMembershipTable table = Table("shop", "red");
        SiloStatus[] all = Enum.GetValues<SiloStatus>();
        foreach (SiloStatus status in all)
        {
            MembershipEntry entry = Silo((int)status + 1);
            entry.Status = status;
            await InsertAsync(table, entry);
            await table.UpdateIAmAliveAsync(entry, default);
        }
        MembershipEntry justDeclared = Silo(100);
        justDeclared.Status = SiloStatus.Dead;
        justDeclared.SuspectTimes = [Tuple.Create(Silo(1).SiloAddress, Noon.AddHours(1)), Tuple.Create(Silo(2).SiloAddress, Noon)];
        await InsertAsync(table, justDeclared);
        await table.CleanupDefunctSiloEntriesAsync(Noon, default);
        Assert.Equal(all.Length + 1, (await table.ReadAllAsync(default)).Members.Count);

        await table.CleanupDefunctSiloEntriesAsync(Noon.AddHours(1), default);

        MembershipEntry[] left = [.. (await table.ReadAllAsync(default)).Members.Select(member => member.Item1)];
        Assert.Equal(all.Length, left.Length);
        Assert.Equal(justDeclared.SiloAddress, Assert.Single(left, entry => entry.Status == SiloStatus.Dead).SiloAddress);
        await table.CleanupDefunctSiloEntriesAsync(Noon.AddDays(1), default);
        Assert.Equal(all.Length - 1, (await table.ReadAllAsync(default)).Members.Count);
        // Expect one key for the table version, and two keys (the row and its IAmAlive time) for each remaining silo.
        Assert.Equal(1 + (2 * (all.Length - 1)), await CountAsync("shop/clusters/red/"));
    }

    [Fact]
    public async Task Applications_with_arbitrary_service_and_cluster_ids_do_not_collide()
    {
        string[] names =
        [
            "a", ".", "..", "a/b", "a%002Fb", "a%", "Ä\r\n\0", "\uD800", "\uFFFD",
            new('x', 160), new('x', 161), new('x', 5000), new string('x', 5000) + "/",
        ];
        IMembershipTable[] tables = [.. names.Select(name => Table(name, name)), Table("a", "a/b"), Table("a/b", "a")];
        for (int i = 0; i < tables.Length; i++)
            await InsertAsync(tables[i], Silo(i + 1));
        for (int i = 0; i < tables.Length; i++)
            Assert.Equal(i + 1, Assert.Single((await tables[i].ReadAllAsync(default)).Members).Item1.SiloAddress.Generation);

        await tables[0].DeleteMembershipTableEntriesAsync("a/b", default);

        Assert.Same(tables[^2], Assert.Single(await EmptyOfAsync(tables)));
    }

    [Fact]
    public async Task Reminders_are_read_by_hash_ranges_that_can_wrap_around()
    {
        IReminderTable table = Build("ring", "blue").GetRequiredService<IReminderTable>();
        // Create more reminders than a single list request returns.
        GrainId[] grains = [.. Enumerable.Range(0, 1200).Select(i => GrainId.Create("clock", $"{i}/Ä"))];
        ParallelOptions some = new() { MaxDegreeOfParallelism = 200 };
        await Parallel.ForEachAsync(grains, some, async (grain, token) => await table.UpsertRow(Reminder(grain, "/"), token));
        uint[] hashes = [.. grains.Select(grain => grain.GetUniformHashCode()).Order()];
        (uint Begin, uint End)[] ranges =
        [
            (0, 0), (5, 5), (0, uint.MaxValue), (uint.MaxValue, 0), (hashes[0], hashes[1]), (hashes[7], hashes[3]),
            (hashes[100], hashes[1150]), (hashes[1150], hashes[100]), (hashes[^1], uint.MaxValue), (hashes[^1], hashes[0]),
        ];
        foreach ((uint begin, uint end) in ranges)
        {
            uint[] expected = [.. hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end)];
            ReminderTableData read = await table.ReadRows(begin, end);
            Assert.Equal(expected, read.Reminders.Select(reminder => reminder.GrainId.GetUniformHashCode()).Order());
        }
    }

    [Fact]
    public async Task A_reminder_is_removed_only_with_its_current_etag()
    {
        IReminderTable table = Build("etag", "blue").GetRequiredService<IReminderTable>();
        GrainId grain = GrainId.Create("clock", new string('a', 2000));
        string? first = await table.UpsertRow(Reminder(grain, "x"));
        string? second = await table.UpsertRow(Reminder(grain, "x"));
        await table.UpsertRow(Reminder(grain, "x/y"));

        Assert.False(await table.RemoveRow(grain, "x", first!));
        Assert.False(await table.RemoveRow(grain, "none", second!));
        Assert.Equal(second, (await table.ReadRow(grain, "x"))!.ETag);
        Assert.True(await table.RemoveRow(grain, "x", second!));
        Assert.False(await table.RemoveRow(grain, "x", second!));
        ReminderEntry left = Assert.Single((await table.ReadRows(grain)).Reminders);
        Assert.Equal((grain, "x/y", Noon, TimeSpan.FromMinutes(1)), (left.GrainId, left.ReminderName, left.StartAt, left.Period));
        await Assert.ThrowsAnyAsync<ArgumentException>(() => table.UpsertRow(Reminder(grain, "\uD800")));
    }

    [Fact]
    public async Task Replacing_a_grain_registration_requires_the_currently_registered_address()
    {
        IGrainDirectory directory = Directory("moves");
        GrainAddress first = Address("a/b", 1), second = Address("a/b", 2), third = Address("a/b", 1);

        Assert.Equal(first, await directory.Register(first, third));
        Assert.Equal(first, await directory.Register(second));
        Assert.Equal(first, await directory.Register(second, third));
        Assert.Equal(second, await directory.Register(second, first));
        Assert.Equal(second, await directory.Register(third, first));
        await directory.Unregister(first);
        Assert.Equal(second, await directory.Lookup(first.GrainId));
        await directory.Unregister(second);
        Assert.Null(await directory.Lookup(first.GrainId));
        Assert.Equal(0, await CountAsync("moves/"));
    }

    [Fact]
    public async Task Unregistering_a_dead_silo_removes_only_the_grains_of_that_silo()
    {
        IGrainDirectory directory = Directory("deaths");
        GrainAddress[] gone = [.. Enumerable.Range(0, 100).Select(i => Address($"{i}", 1))];
        await Task.WhenAll(gone.Select(address => directory.Register(address)));
        GrainAddress moved = Address("7", 2), other = Address("other", 2);
        await directory.Register(moved, gone[7]);
        await directory.Register(other);

        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => directory.UnregisterSilos([gone[0].SiloAddress!])));

        Assert.Equal(moved, await directory.Lookup(moved.GrainId));
        Assert.Equal(other, await directory.Lookup(other.GrainId));
        // Two grain registrations remain, and each is stored as two keys.
        Assert.Equal(4, await CountAsync("deaths/"));
    }

    [Fact]
    public async Task Thousands_of_concurrent_directory_and_reminder_requests_succeed()
    {
        IServiceProvider silo = Build("calls", "blue");
        IGrainDirectory directory = silo.GetRequiredKeyedService<IGrainDirectory>(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY);
        IReminderTable reminders = silo.GetRequiredService<IReminderTable>();
        GrainAddress[] grains = [.. Enumerable.Range(0, 2000).Select(i => Address($"{i}", 1))];

        Task<GrainAddress?[]> registered = Task.WhenAll(grains.Select(grain => directory.Register(grain)));
        Task<GrainAddress?[]> missing = Task.WhenAll(grains.Select((_, i) => directory.Lookup(GrainId.Create("other", $"{i}"))));
        Task<ReminderEntry?[]> none = Task.WhenAll(grains.Select(grain => reminders.ReadRow(grain.GrainId, "x")));

        Assert.Equal(grains, await registered);
        Assert.All(await missing, Assert.Null);
        Assert.All(await none, Assert.Null);
        await directory.UnregisterSilos([grains[0].SiloAddress!]);
        Assert.Equal(0, await CountAsync("calls/"));
    }

    private static MembershipEntry Silo(int generation) => new()
    {
        SiloAddress = SiloAddress.New(System.Net.IPAddress.Loopback, 11111, generation),
        SiloName = "silo",
        HostName = "host",
        Status = SiloStatus.Joining,
        ProxyPort = 30000,
        StartTime = Noon,
        IAmAliveTime = Noon,
    };

    private static ReminderEntry Reminder(GrainId grain, string name) =>
        new() { GrainId = grain, ReminderName = name, StartAt = Noon, Period = TimeSpan.FromMinutes(1) };

    private static GrainAddress Address(string grain, int silo) => new()
    {
        GrainId = GrainId.Create("grain", grain),
        ActivationId = ActivationId.NewId(),
        SiloAddress = Silo(silo).SiloAddress,
        MembershipVersion = new MembershipVersion(5),
    };

    private static async Task InsertAsync(IMembershipTable table, MembershipEntry entry) =>
        Assert.True(await table.InsertRowAsync(entry, (await table.ReadAllAsync(default)).Version.Next(), default));

    private static async Task<List<IMembershipTable>> EmptyOfAsync(IMembershipTable[] tables)
    {
        List<IMembershipTable> empty = [];
        foreach (IMembershipTable table in tables)
        {
            if ((await table.ReadAllAsync(default)).Members.Count == 0)
                empty.Add(table);
        }
        return empty;
    }

    private IMembershipTable Table(string service, string cluster) => Build(service, cluster).GetRequiredService<IMembershipTable>();

    private IGrainDirectory Directory(string service) =>
        Build(service, "blue").GetRequiredKeyedService<IGrainDirectory>(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY);

    private Task<long> CountAsync(string below) => group.Client.Configuration.CountAsync($"tables/{below}");

    private IServiceProvider Build(string service, string cluster)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(group.Client);
        builder.UseOrleans(silo => silo
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = (service, cluster))
            .UseCoordinatorClustering(options => options.KeyPrefix = "tables")
            .UseCoordinatorReminderService(options => options.KeyPrefix = "tables")
            .UseCoordinatorGrainDirectory(options => options.KeyPrefix = "tables"));
        IHost host = builder.Build();
        _silos.Add(host);
        return host.Services;
    }
}
