using System.Globalization;
using System.Text;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains.Storage;

/// <summary>
/// The file beside the silo that is a witness of one peer's storage (rule 4), in lines that a person can read. Invariants:
/// it holds what was written, whole, from the moment that <see cref="WriteAsync"/> ends: a new file is flushed, takes the old
/// one's name, and the folder is flushed. A mark is overwritten only by one that covers it, a verdict never: silos of one
/// machine may share the folder, and one that has lost the peer to another may write late.
/// </summary>
internal sealed class WitnessFile : IWitness
{
    private const string Heading = "Coordinator witness 1";
    private const int LockTriesMax = 200;

    /// <summary>Another silo has the file for as long as a write takes.</summary>
    private static readonly TimeSpan LockAgain = TimeSpan.FromMilliseconds(5);

    private readonly string _folder;
    private readonly string _path;
    private readonly Guid _storageId;

    /// <param name="folder">Of each storage id there is a file of its own, and one that is locked to write it.</param>
    public WitnessFile(string folder, Guid storageId)
    {
        _folder = folder;
        _storageId = storageId;
        _path = PathOf(folder, storageId);
    }

    public static string PathOf(string folder, Guid storageId) => Path.Combine(folder, storageId.ToString("D"));

    /// <summary>Null: there is none, and nothing is known.</summary>
    /// <exception cref="CorruptRowException">It is not as it was written: it may have said what can't be read any more.</exception>
    public StorageWitness? Read()
    {
        if (!File.Exists(_path))
        {
            return null;
        }

        string[] lines = File.ReadAllText(_path, Encoding.UTF8).Split('\n');
        if (lines.Length != 9 || lines[0] != Heading || lines[7] != $"checksum {Checksum(lines[..7])}"
            || lines[1] != $"storage {_storageId:D}")
        {
            throw new CorruptRowException($"file {_path}: checksum");
        }

        string verdict = lines[6]["verdict".Length..].Trim();
        return new StorageWitness(
            new StorageMark(_storageId, Number(lines[2]), Number(lines[3])),
            new DatabaseMoment(Number(lines[4]), Number(lines[5].Split(' ')[1]), Number(lines[5])),
            verdict.Length > 0 ? verdict : null);
    }

    public Task<StorageWitness?> ReadAsync(CancellationToken cancellationToken) => Task.Run(Read, cancellationToken);

    /// <summary>Below whatever an activation has written, so that this stays.</summary>
    public Task PrepareAsync(DatabaseMoment moment, CancellationToken cancellationToken) =>
        WriteAsync(new StorageWitness(new StorageMark(_storageId, 0, 0), moment), cancellationToken);

    /// <summary>A write that has begun is not cut short.</summary>
    public Task<StorageMark> WriteAsync(StorageWitness witness, CancellationToken cancellationToken) => Task.Run(
        async () =>
        {
            Directory.CreateDirectory(_folder);
            await using FileStream locked = await LockAsync(cancellationToken);
            return Write(witness);
        },
        cancellationToken);

    /// <summary>The file that is locked to write it stays: somebody may have it open.</summary>
    public Task DeleteAsync(CancellationToken cancellationToken) => Task.Run(() => File.Delete(_path), cancellationToken);

    /// <exception cref="IOException">It can't be locked, or others have had it for a second.</exception>
    private async Task<FileStream> LockAsync(CancellationToken cancellationToken)
    {
        for (int tries = 1; ; tries++)
        {
            try
            {
                return new FileStream(_path + ".lock", FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            }
            catch (IOException) when (tries < LockTriesMax)
            {
                await Task.Delay(LockAgain, cancellationToken);
            }
        }
    }

    private StorageMark Write(StorageWitness witness)
    {
        StorageWitness? held = ReadWhole();
        StorageWitness next = held is null || witness.Mark.Covers(held.Mark) ? witness : held;
        next = next with { Verdict = held?.Verdict ?? witness.Verdict };
        if (next != held)
            Replace(next);
        return next.Mark;
    }

    /// <summary>What is damaged has nothing that could be compared.</summary>
    private StorageWitness? ReadWhole()
    {
        try
        {
            return Read();
        }
        catch (CorruptRowException)
        {
            return null;
        }
    }

    private void Replace(StorageWitness witness)
    {
        string[] lines =
        [
            Heading,
            $"storage {_storageId:D}",
            Invariant($"epoch {witness.Mark.Epoch}"),
            Invariant($"write {witness.Mark.WriteSeq}"),
            Invariant($"system {witness.Moment.System}"),
            Invariant($"timeline {witness.Moment.Timeline} lsn {witness.Moment.Lsn}"),
            $"verdict {witness.Verdict?.ReplaceLineEndings(" ")}",
        ];
        string text = string.Join('\n', lines) + $"\nchecksum {Checksum(lines)}\n";
        DurableFile.Write(_path, text);
    }

    private static long Number(string line) => long.Parse(line[(line.LastIndexOf(' ') + 1)..], CultureInfo.InvariantCulture);

    private static string Invariant(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    private static string Checksum(string[] lines) =>
        new RowChecksum(RowKind.WitnessFile).Add(Encoding.UTF8.GetBytes(string.Join('\n', lines))).Value
            .ToString(CultureInfo.InvariantCulture);
}
