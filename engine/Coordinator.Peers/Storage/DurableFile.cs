using System.Text;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Writes a small file whole: after a power failure it has the text before or the new one, never half of it or none. Without the
/// flushes an empty file may have the name.
/// </summary>
internal static class DurableFile
{
    /// <summary>Returns when it is on the disk.</summary>
    public static void Write(string path, string text) =>
        Write(path, text, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write });

    /// <summary>The same of a file that the silo's user alone can read.</summary>
    public static void WriteSecret(string path, string text)
    {
        FileStreamOptions options = new() { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        Write(path, text, options);
    }

    /// <summary>Null: there is none, or one without a word in it, as a power failure leaves a file that was not flushed.</summary>
    public static string? Read(string path) =>
        File.Exists(path) && File.ReadAllText(path) is var text && text.Any(c => c != '\0' && !char.IsWhiteSpace(c)) ? text : null;

    private static void Write(string path, string text, FileStreamOptions options)
    {
        string next = path + ".new";
        File.Delete(next);
        using (FileStream stream = new(next, options))
        {
            stream.Write(Encoding.UTF8.GetBytes(text));
            stream.Flush(flushToDisk: true);
        }
        File.Move(next, path, overwrite: true);
        FolderFlush.Flush(Path.GetDirectoryName(path)!);
    }
}
