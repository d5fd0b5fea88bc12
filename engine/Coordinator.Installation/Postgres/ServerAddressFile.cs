using System.Globalization;
using Coordinator.Grains;
using Coordinator.Grains.Storage;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Keeps the address of the private server in its data folder. Invariant: it stays the same while any silo uses the
/// server, however often that is started, and by whom.
/// </summary>
/// <remarks>
/// A line each: host, port, the data folder, and where the server was started (<see cref="LinuxProcess.Space"/>). Earlier programs
/// know fewer lines, and read the same of them.
/// </remarks>
internal sealed class ServerAddressFile(string dataFolder, ServerAccount user)
{
    private const string FileName = "postgres.address";
    private readonly string _path = Path.Combine(dataFolder, FileName);

    /// <param name="clusterFolder">Where no address is noted yet, the one in this cluster's postmaster.pid counts.</param>
    /// <param name="mayChange">Nobody uses the server: another address does no harm.</param>
    /// <exception cref="StartupException">
    /// The address cannot be used any more, and must not change; or the server runs where it is not seen from here.
    /// </exception>
    public async Task<ServerAddress> ChooseAsync(
        string clusterFolder, bool mayChange, CancellationToken cancellationToken)
    {
        string[] lines = File.Exists(_path) ? await File.ReadAllLinesAsync(_path, cancellationToken) : [];
        ServerAddress? noted = Read(lines, mayChange);
        string startedIn = lines.Length > 3 ? lines[3] : "";
        ServerAddress? last = PostmasterFile.Read(clusterFolder) is { } file ? ServerAddress.Of(file) : null;
        ServerAddress? kept = noted ?? (last is { IsMadeHere: true } ? last : null);
        using Postmaster? running = Postmaster.Find(clusterFolder);
        bool isOutOfReach = running is null
            ? startedIn.Length > 0 && startedIn != LinuxProcess.Space
            : last is not null && last.IsHiddenBy(running.Pid);
        if (isOutOfReach && !mayChange)
        {
            throw new StartupException(
                ExitCode.DataFolderInUse,
                $"The silos that use the private PostgreSQL of {dataFolder} run in another container, in a service with a /tmp of its own, or "
                + "on another machine. It can't be reached from here, and a second server would destroy their data. Start this silo where they "
                + "run, or give it a data folder of its own.");
        }

        bool isServed = running is not null && kept == last;
        bool isAnothers = running is null && kept is not null && await kept.IsAnsweredAsync(cancellationToken);
        if (kept is null || isAnothers || (!isServed && !await kept.PrepareAsync(user, cancellationToken)))
        {
            if (kept is not null && !mayChange)
            {
                throw kept.Taken();
            }

            kept = await ServerAddress.ChooseAsync(dataFolder, user, cancellationToken);
        }

        string space = mayChange || running is not null ? LinuxProcess.Space : startedIn;
        if (kept != noted || space != startedIn)
        {
            Write(kept, space);
        }

        return kept;
    }

    /// <summary>Null: none is noted, the note was lost in a power cut, or it is that of the folder which this one was copied from.</summary>
    private ServerAddress? Read(string[] lines, bool mayChange) =>
        lines.Length >= 2 && int.TryParse(lines[1], CultureInfo.InvariantCulture, out int port)
            && (!mayChange || lines.Length < 3 || lines[2] == dataFolder)
            ? new ServerAddress(lines[0], port)
            : null;

    private void Write(ServerAddress address, string space) => DurableFile.Write(
        _path, string.Create(CultureInfo.InvariantCulture, $"{address.Host}\n{address.Port}\n{dataFolder}\n{space}\n"));
}
