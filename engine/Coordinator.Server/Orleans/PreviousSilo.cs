using System.Globalization;
using System.Net;
using Coordinator.Installation;
using Orleans.Runtime;

namespace Coordinator.Silo.Orleans;

/// <summary>
/// The silo that ran with this data folder before. A folder has one silo at a time: so that one has ended, whoever listens at its
/// port by now.
/// </summary>
internal sealed class PreviousSilo(string dataFolder)
{
    private readonly string _file = Path.Combine(dataFolder, "orleans.silo");

    /// <summary>A copy of the folder has another one, and the silo of the first may still run.</summary>
    private string FolderMark => FolderLock.MarkOf(dataFolder);

    /// <summary>Null: there was none on this machine.</summary>
    public SiloAddress? Find(SiloAddress own) =>
        File.Exists(_file) && File.ReadAllText(_file).Split('\n') is [var endpoint, var generation, var mark, ..] && mark == FolderMark
        && IPEndPoint.TryParse(endpoint, out IPEndPoint? at) && at.Address.Equals(own.Endpoint.Address)
        && int.TryParse(generation, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
            ? SiloAddress.New(at, number)
            : null;

    public void Replace(SiloAddress own) =>
        File.WriteAllText(_file, string.Create(CultureInfo.InvariantCulture, $"{own.Endpoint}\n{own.Generation}\n{FolderMark}\n"));
}
