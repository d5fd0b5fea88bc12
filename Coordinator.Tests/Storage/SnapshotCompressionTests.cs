using System.Buffers.Binary;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.State;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Storage;

public sealed class SnapshotCompressionTests(PostgresServer server) : StorageTest(server)
{
    private const int Chunk = SnapshotPointer.ChunkBytes;

    [Theory]
    [InlineData(Chunk, 0)]
    [InlineData(Chunk + 1, 0)]
    [InlineData(3 * Chunk, Chunk)]
    [InlineData((2 * Chunk) + 7, 2 * Chunk)]
    public async Task A_snapshot_loads_unchanged_and_only_its_random_part_takes_space(int bytes, int randomBytes)
    {
        byte[] data = SnapshotOf(bytes);
        new Random(1).NextBytes(data.AsSpan(Math.Max(16, bytes - randomBytes)));

        LoadedPeer loaded = await ActivateAsync(await StoreAsync(data));

        Assert.True(loaded.Snapshot.Data.Span.SequenceEqual(data));
        Assert.InRange(loaded.Snapshot.Pointer.Bytes, randomBytes, randomBytes + 10_000);
    }

    [Theory]
    [InlineData(2 * Chunk, FeatureLevels.CompressedSnapshots - 1)]
    [InlineData(Chunk - 1, FeatureLevels.CompressedSnapshots)]
    public async Task A_small_snapshot_or_one_before_the_confirmed_upgrade_is_stored_unchanged(int bytes, int level)
    {
        byte[] data = SnapshotOf(bytes, level);

        await StoreAsync(data);

        Assert.True((await ReadRowsAsync()).AsSpan().SequenceEqual(data));
    }

    [Fact]
    public async Task A_version_without_compression_finds_an_intact_snapshot_of_a_higher_level()
    {
        LoadedPeer loaded = await ActivateAsync(await StoreAsync(SnapshotOf(2 * Chunk)));

        byte[] rows = await ReadRowsAsync();

        Assert.Equal(loaded.Snapshot.Pointer.Bytes, rows.Length);
        Assert.Equal(FeatureLevels.CompressedSnapshots, CoordinationState.ReadFeatureLevel(rows));
    }

    [Theory]
    [InlineData(-999)]
    [InlineData(-1_001)]
    [InlineData(-Chunk - 1)]
    [InlineData(int.MinValue)]
    [InlineData(0)]
    public async Task A_wrong_length_under_a_valid_checksum_is_reported_as_damage(int negatedLength)
    {
        PeerDatabase database = await StoreAsync(SnapshotOf(Chunk + 1_000));
        byte[] row = await QueryAsync<byte[]>("SELECT data FROM coordinator.snapshot_chunk WHERE chunk = 1");
        BinaryPrimitives.WriteInt32LittleEndian(row.AsSpan(CoordinationState.FeatureLevelBytes), negatedLength);
        LoadedPeer peer = await ActivateAsync(database);
        Assert.True(await database.WriteSnapshotChunkAsync(peer.Key, peer.Snapshot.Pointer.Epoch, 1, 1, row, CancellationToken.None));

        ActivationResult result = await ReactivateAsync(database, peer);

        Assert.EndsWith("chunk 1: invalid data", Assert.IsType<ActivationResult.Corrupt>(result).Row, StringComparison.Ordinal);
    }

    private static byte[] SnapshotOf(int bytes, int level = FeatureLevels.CompressedSnapshots)
    {
        byte[] data = new StateGroup().Snapshot();
        Array.Resize(ref data, bytes);
        BinaryPrimitives.WriteInt32LittleEndian(data.AsSpan(CoordinationState.FeatureLevelBytes - sizeof(int)), level);
        return data;
    }

    private Task<byte[]> ReadRowsAsync() => QueryAsync<byte[]>("SELECT string_agg(data, '' ORDER BY chunk) FROM coordinator.snapshot_chunk WHERE epoch > 0");

    private async Task<PeerDatabase> StoreAsync(byte[] data)
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        SnapshotSize size = Assert.NotNull(await new SnapshotPersister(peer.Key, database, TimeProvider.System, NullLogger.Instance)
            .WriteAsync(new SnapshotBytes(peer.Epoch, 1, SnapshotIndex, new Term(1), data), CancellationToken.None));
        Assert.Equal(data.Length, size.Bytes);
        SnapshotPointer pointer = new(peer.Epoch, 1, SnapshotIndex, new Term(1), size.Chunks, size.StoredBytes);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer) with { Snapshot = pointer }));
        return database;
    }
}
