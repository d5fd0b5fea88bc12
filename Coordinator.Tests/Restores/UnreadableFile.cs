namespace Coordinator.Tests.Restores;

/// <summary>Makes a file unreadable until disposal. Permissions have no effect if the tests run as root.</summary>
internal sealed class UnreadableFile : IDisposable
{
    private readonly string _path;
    private readonly FileStream? _locked;

    /// <param name="looksMissing">
    /// Whether <see cref="File.Exists"/> returns <see langword="false"/>, as it does in an inaccessible directory.
    /// </param>
    public UnreadableFile(string path, bool looksMissing)
    {
        _path = path;
        if (looksMissing)
        {
            File.Move(path, path + ".moved");
            Directory.CreateDirectory(path);
        }
        else
        {
            _locked = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        }
    }

    public void Dispose()
    {
        _locked?.Dispose();
        if (Directory.Exists(_path))
        {
            Directory.Delete(_path);
            File.Move(_path + ".moved", _path);
        }
    }
}
